// Chooses the member to connect to by requesting the status of all endpoints at once.
//
// - The leader is preferred, because other members would forward every call to it.
// - A silent endpoint delays the choice by at most `graceMs` after the first usable response.
// - While the search waits for a silent endpoint, members without a leader are asked again. The silent one
//   may have been their leader, and their election ends long before its timeout.
// - Endpoints from two clusters are a halt, because each cluster lacks the other's acknowledged writes.

import type { SecureContextOptions } from "node:tls";
import { delay } from "../../lib/abort.ts";
import { asError } from "../../lib/as-error.ts";
import type { Clock } from "../../lib/clock.ts";
import { JournalHalt } from "../halt.ts";
import { EngineUnavailable } from "../unavailable.ts";
import { EtcdConnection } from "./connection.ts";
import type { Status } from "./messages.ts";

export interface DialOptions {
  readonly endpoints: readonly string[];
  readonly tls: SecureContextOptions | undefined;
  readonly clock: Clock;
  /** The expected cluster id, in hex. Defaults to that of the first member to respond. */
  readonly clusterId: string | undefined;
  /** Asks a member for its status; rejects if it does not answer in time. */
  readonly ask: (connection: EtcdConnection) => Promise<Status>;
  /** Waits for every endpoint, to see them all once. */
  readonly all?: boolean;
}

export interface Answered {
  readonly connection: EtcdConnection;
  readonly status: Status;
}

export interface Failure {
  readonly endpoint: string;
  readonly error: Error;
}

export interface DialResult extends Answered {
  /** All members that had responded so far, including the chosen one. */
  readonly answered: readonly Answered[];
  readonly failures: readonly Failure[];
}

const graceMs = 150;
const againMs = 50;

/** Rejects with `EngineUnavailable` if no endpoint has a leader, and with a halt if cluster ids differ. */
export async function dialMembers(options: DialOptions): Promise<DialResult> {
  const search = new Search(options);
  try {
    const chosen = await search.run();
    search.closeAllBut(chosen.connection);
    return chosen;
  } catch (error) {
    search.closeAllBut(undefined);
    throw error;
  }
}

class Search {
  readonly #options: DialOptions;
  readonly #connections: EtcdConnection[];
  #answered: Answered[] = [];
  readonly #failures: Failure[] = [];

  constructor(options: DialOptions) {
    const { endpoints, tls, clock } = options;
    this.#options = options;
    this.#connections = endpoints.map((endpoint) => new EtcdConnection({ endpoint, tls, clock }));
  }

  async run(): Promise<DialResult> {
    const { all = false } = this.#options;
    const { promise: firstAnswered, resolve: first } = Promise.withResolvers<void>();
    const { promise: leaderAnswered, resolve: leader } = Promise.withResolvers<void>();
    const ask = async (connection: EtcdConnection) => {
      await this.#ask(connection);
      const usable = this.#usable();
      if (usable.length > 0) first();
      if (usable.some(leads)) leader();
    };
    const everyone = Promise.all(this.#connections.map(ask));
    const again = setInterval(() => {
      const leaderless = this.#answered.filter(({ status }) => status.leader === noLeader);
      for (const { connection } of leaderless) if (connection.isOpen) void ask(connection);
    }, againMs);
    const enough = firstAnswered.then(() => delay(graceMs));
    await (all ? everyone : Promise.race([everyone, leaderAnswered, enough]));
    clearInterval(again);
    this.#checkOneCluster();
    const usable = this.#usable();
    const chosen = usable.find(leads) ?? usable[0];
    if (!chosen) throw nobody(this.#answered, this.#failures);
    return { ...chosen, answered: [...this.#answered], failures: [...this.#failures] };
  }

  closeAllBut(kept: EtcdConnection | undefined): void {
    for (const connection of this.#connections) {
      if (connection !== kept) connection.destroy(new Error("another member responded first"));
    }
  }

  async #ask(connection: EtcdConnection): Promise<void> {
    try {
      const status = await this.#options.ask(connection);
      const others = this.#answered.filter((one) => one.connection !== connection);
      this.#answered = [...others, { connection, status }];
    } catch (error) {
      this.#failures.push({ endpoint: connection.endpoint, error: asError(error) });
    }
  }

  #usable(): Answered[] {
    return this.#answered.filter(({ status, connection }) => {
      return connection.isOpen && status.leader !== noLeader && !status.isLearner;
    });
  }

  #checkOneCluster(): void {
    const [first] = this.#answered;
    const wanted = this.#options.clusterId ?? first?.status.header.clusterId;
    for (const { connection, status } of this.#answered) {
      const { clusterId } = status.header;
      if (wanted !== clusterId)
        throw foreignCluster(connection.endpoint, String(wanted), clusterId);
    }
  }
}

export const noLeader = "0";
/** There is a leader, but this user may not see which member it is. */
export const hiddenLeader = "hidden";

const leads = ({ status }: Answered): boolean => status.leader === status.header.memberId;

function nobody(answered: readonly Answered[], failures: readonly Failure[]): EngineUnavailable {
  const without = answered.map(({ connection }) => `${connection.endpoint}: has no leader`);
  const reasons = [...failures.map(({ error }) => error.message), ...without];
  const errors = failures.map(({ error }) => error);
  const cause = new AggregateError(errors, "no endpoint is usable");
  return new EngineUnavailable(`no etcd member is usable: ${reasons.join("; ")}`, { cause });
}

export function foreignCluster(endpoint: string, wanted: string, found: string): JournalHalt {
  return new JournalHalt("foreign_journal", {
    what: `${endpoint} belongs to etcd cluster ${found}, not to ${wanted} as before`,
    why: "writes acknowledged by one cluster are missing from the other",
    todo:
      "List endpoints of only one etcd cluster. If it was restored from a backup, make sure that " +
      "no acknowledged work was lost, then restart",
  });
}
