// The handshake of a worker session: checks the hello and builds the welcome. The socket is already
// authenticated.

import type { State } from "../../core/state.ts";
import { limits } from "../../protocol/limits.ts";
import { protocolVersion, protocolVersionMin, releaseMin } from "../../protocol/messages.ts";
import type { MasterRefuse, MasterWelcome, WorkerHello } from "../../protocol/messages.ts";
import type { MasterIdentity } from "../deciding/state-machine/state-machine.ts";
import type { SessionsPorts } from "./session-ports.ts";

/** Returns why this worker is incompatible, or undefined if it is not. */
export function checkHello(hello: WorkerHello, journalId: string): MasterRefuse | undefined {
  const [min, max] = hello.protocol;
  if (max < protocolVersionMin || min > protocolVersion) {
    const worker = `Worker ${hello.id} runs Skein ${hello.version}`;
    const message =
      max < protocolVersionMin
        ? `${worker}, which is too old for this master. Upgrade the worker to ${releaseMin} or later.`
        : `${worker}, which is too new for this master. Upgrade the masters first.`;
    return { kind: "refuse", code: "protocol_version", message };
  }
  if (hello.journalId !== null && hello.journalId !== journalId) {
    const what = `Worker ${hello.id} belongs to cluster ${hello.journalId}, but this is cluster ${journalId}.`;
    const message = `${what} Give it its own data directory.`;
    return { kind: "refuse", code: "foreign_journal", message };
  }
  return undefined;
}

export interface GreetingContext {
  readonly identity: MasterIdentity;
  readonly version: string;
  readonly journalId: string;
  /** The addresses of all known masters, possibly including this one. */
  readonly masters: readonly string[];
  /** How long a worker may be silent before it is lost. */
  readonly lostAfterMs?: number | undefined;
  readonly disposable?: boolean;
}

export function welcome(
  hello: WorkerHello,
  greeter: GreetingContext,
  port: ReturnType<SessionsPorts["forPort"]>,
): MasterWelcome {
  const { identity, version, journalId, masters, lostAfterMs = limits.lostAfterMs } = greeter;
  return {
    kind: "welcome",
    protocol: Math.min(hello.protocol[1], protocolVersion),
    version,
    journalId,
    master: { id: identity.id, incarnation: identity.incarnation },
    masters: [...new Set([...identity.addresses, ...masters])],
    suspectAfterMs: limits.suspectAfterMs,
    lostAfterMs,
    ...port,
    ...(greeter.disposable && { disposable: true }),
  };
}

export function announcedBy({ loop, unconfirmed }: SessionsPorts): string[] {
  return loop.peek((state) => addressesOf(state, unconfirmed?.()));
}

/** The addresses of the masters in the state, without those that may use another database (M12). */
export function addressesOf(state: State, unconfirmed: ReadonlySet<string> | undefined): string[] {
  return [...state.masters.values()]
    .filter(({ incarnation }) => !unconfirmed?.has(incarnation))
    .flatMap(({ addresses }) => addresses);
}
