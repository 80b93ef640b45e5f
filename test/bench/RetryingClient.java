import com.zaxxer.hikari.*;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.net.http.*;
import java.nio.charset.StandardCharsets;
import java.sql.*;
import java.time.*;
import java.util.Base64;
import java.util.concurrent.atomic.AtomicLong;
import javax.sql.DataSource;

/** Inserts orders from two threads until its input ends. client-retry.ts adds the methods from the manual. */
public class RetryingClient {
  // THE MANUAL

  static final AtomicLong orders = new AtomicLong(), calls = new AtomicLong(), attempts = new AtomicLong(),
      errors = new AtomicLong(), longestMs = new AtomicLong();
  static volatile boolean isOver;

  public static void main(String[] arguments) throws Exception {
    String proxy = arguments[0];
    try (HikariDataSource pool = openPool(proxy, "root", "")) {
      DataSource counting = (DataSource) Proxy.newProxyInstance(
          RetryingClient.class.getClassLoader(), new Class<?>[] {DataSource.class}, (self, method, none) -> {
            attempts.incrementAndGet();
            return pool.getConnection();
          });
      Runnable writing = () -> {
        while (!isOver) {
          long id = orders.incrementAndGet();
          call(counting, proxy, id);
          // As if the answer to a committed write had been lost.
          if (id % 10 == 0) call(counting, proxy, id);
        }
      };
      Thread[] writers = {new Thread(writing), new Thread(writing)};
      for (Thread writer : writers) writer.start();
      System.in.read();
      isOver = true;
      for (Thread writer : writers) writer.join();
    }
    System.out.printf("{\"orders\":%s,\"calls\":%s,\"attempts\":%s,\"errors\":%s,\"longestMs\":%s}%n",
        orders, calls, attempts, errors, longestMs);
  }

  static void call(DataSource pool, String proxy, long id) {
    long start = System.nanoTime();
    calls.incrementAndGet();
    try {
      insertOrder(pool, proxy, "root:", id);
      longestMs.accumulateAndGet((System.nanoTime() - start) / 1_000_000, Math::max);
      Thread.sleep(500);
    } catch (Exception error) {
      errors.incrementAndGet();
      error.printStackTrace();
    }
  }
}
