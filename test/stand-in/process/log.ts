import { appendFileSync } from 'node:fs';
import { now, ownZone, timeIn } from './clock.ts';

/** A line of StarRocks' own log, in its form. `place` is the code that writes it, `NodeMgr.getHelperNodes():645`. */
export type Log = (level: 'INFO' | 'WARN' | 'ERROR', message: string, place?: string) => void;

export type Output = 'console' | 'file';

/** Writes lines to standard error or into the file. The file exists in both cases. */
function openLines(file: string, output: Output): (line: string) => void {
  appendFileSync(file, '');
  return line =>
    void (output === 'console'
      ? process.stderr.write(`${line}\n`)
      : appendFileSync(file, `${line}\n`));
}

/** The log of an FE. `--logconsole` sends everything to standard error and leaves the file empty, as a real FE does. */
export function openFeLog(file: string, output: Output): Log {
  const write = openLines(file, output);
  return (level, message, place = 'GlobalStateMgr.run():1') =>
    write(`${feTime()} ${level} (main|1) [${place}] ${message}`);
}

/** Logs every statement of every client. On the console, these lines are between the others (AuditLogBuilder). */
export function openAuditLog(file: string, output: Output): (fields: string) => void {
  const write = openLines(file, output);
  const console = 'INFO (AuditEventProcessor|73) [AuditLog.log():68]';
  return fields => write(`${feTime()} ${output === 'console' ? console : '[query]'} ${fields}`);
}

/**
 * The log of a BE, in the form of glog. On the console alone it makes no file. Otherwise warnings and errors have a file of
 * their own too, and GLOG_alsologtostderr adds the console.
 * @param file ends with `.INFO`
 */
export function openBeLog(file: string, output: Output): Log {
  const toConsole = output === 'console' || process.env['GLOG_alsologtostderr'] === '1';
  const filesOf = (level: string): string[] =>
    level === 'INFO' ? [file] : [file, file.replace(/INFO$/, 'WARNING')];
  return (level, message, place = 'starrocks_be.cpp:120') => {
    const [day = '', time = ''] = timeIn(ownZone, now()).split(' ');
    const line = `${level[0]}${day.replaceAll('-', '')} ${time}.${milliseconds()}000 ${process.pid} ${place}] ${message}\n`;
    if (toConsole) process.stderr.write(line);
    for (const one of output === 'file' ? filesOf(level) : []) {
      try {
        appendFileSync(one, line);
      } catch {
        // glog goes on without a file that it cannot write, as on a full disk.
      }
    }
  };
}

/** `2025-07-14 11:20:28.041-04:00`, and Z for UTC. */
function feTime(): string {
  const minutes = -new Date(now()).getTimezoneOffset();
  const two = (n: number): string => String(Math.floor(Math.abs(n))).padStart(2, '0');
  const offset =
    minutes === 0 ? 'Z' : `${minutes < 0 ? '-' : '+'}${two(minutes / 60)}:${two(minutes % 60)}`;
  return `${timeIn(ownZone, now())}.${milliseconds()}${offset}`;
}

const milliseconds = (): string => String(now() % 1000).padStart(3, '0');
