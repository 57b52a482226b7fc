// An attempt's part in a round, from before its code is loaded until it ends. Only slots that run a member
// load this file.

import { type Clock, systemClock } from "../../../lib/clock.ts";
import {
  type EndReason,
  endReasons,
  type Labels,
  type TaskError,
} from "../../../protocol/model.ts";
import type { SlotRound } from "../common/wire.ts";
import { checkPort, listenAs } from "./addresses.ts";
import { gangEnvironment, type MemberIdentity } from "./environment.ts";
import { SlotGang } from "./gang.ts";
import { roundKey } from "./handshake.ts";
import { Mesh } from "./mesh.ts";

export interface Member {
  /** A function's `ctx.gang`. */
  readonly gang?: SlotGang;
  /** A command's variables. */
  readonly environment?: Labels;
  /** Call this when the function has returned. It resolves once the other ranks have what it sent. */
  leave?(): Promise<void>;
  abort?(reason: Error): void;
  close?(): void;
}

export type Joined =
  | { readonly kind: "joined"; readonly member: Member }
  | { readonly kind: "refused"; readonly reason: EndReason; readonly error: TaskError };

/** Never rejects. */
export async function joinRound(
  round: SlotRound,
  identity: MemberIdentity,
  code: "function" | "command",
  clock: Clock = systemClock,
): Promise<Joined> {
  try {
    if (code === "function")
      return { kind: "joined", member: await listen(round, identity, clock) };
    await checkPort(round, identity.task);
    return { kind: "joined", member: { environment: gangEnvironment(round, identity) } };
  } catch (thrown) {
    const { code: errno, message } = thrown as NodeJS.ErrnoException;
    const port = `port ${round.port + identity.task}`;
    // The next round has other ports. That would not help against any other error.
    if (errno === "EADDRINUSE") {
      const error = { name: endReasons.givenBack.name, message: `its ${port} was in use` };
      return { kind: "refused", reason: endReasons.givenBack, error };
    }
    const error = { name: "GangError", message: `its ${port} could not be opened: ${message}` };
    return { kind: "refused", reason: endReasons.error, error };
  }
}

async function listen(round: SlotRound, identity: MemberIdentity, clock: Clock): Promise<Member> {
  const { job, task: rank, attempt } = identity;
  const key = roundKey(round.secret, job, attempt);
  const mesh = new Mesh({ round, rank, key, server: await listenAs(round, rank), clock });
  const gang = new SlotGang(rank, round.hosts, mesh);
  return {
    gang,
    leave() {
      gang.close();
      return mesh.leave();
    },
    abort(reason) {
      gang.abort(reason);
      mesh.abort(reason);
    },
    close() {
      gang.close();
      mesh.close();
    },
  };
}
