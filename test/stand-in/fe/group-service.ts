import type { Socket } from 'node:net';

/*
 * BDB JE's group service at the edit_log_port, as far as `DbGroupAdmin -transferMaster` uses it. The answers are those of
 * transcripts/4.1/transfer-master.txt.
 */

export const GROUP_HANDSHAKE = 'Service:\x05Group';

const HEADER = '4|PALO_JOURNAL_GROUP|-2147483648';

export interface Group {
  readonly isLeader: boolean;
  /** Returns false if no such follower is connected. */
  transferTo(name: string): Promise<boolean>;
}

/** @param afterTransfer runs when the answer to a successful request is on its way */
export function serveGroupRequest(socket: Socket, group: Group, afterTransfer: () => void): void {
  socket.write('\0');
  socket.once('data', async chunk => {
    const [, name] =
      /^4\|PALO_JOURNAL_GROUP\|-2147483648\|TMASTER\|([^|]+)\|\d+\|false\n$/.exec(`${chunk}`) ?? [];
    const refuse = (why: string) => void socket.end(`${HEADER}|GRFAIL|${why}\n`);
    if (name === undefined) return void socket.destroy();
    if (!group.isLeader)
      return refuse(
        '(JE 18.3.20) GroupService operation can only be performed at master|IS_REPLICA',
      );
    if (!(await group.transferTo(name)))
      return refuse(
        `java.lang.IllegalArgumentException: Node '${name}' is not currently an active member of the group|DEFAULT`,
      );
    socket.end(`${HEADER}|TMRESP|${name}\n`, afterTransfer);
  });
}
