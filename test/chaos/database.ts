/** The PostgreSQL of a round. A gate gives it one address that follows a failover, as a provider's name does. */
import { Postgres } from "../tools/postgres.ts";
import type { Gate } from "./links.ts";

/** Its name in the rules of links and in the history. */
export const databaseName = "postgres";

export class RoundDatabase implements AsyncDisposable {
  readonly url: string;
  hasFailedOver = false;
  #primary: Postgres;
  #standby: Postgres | undefined;

  constructor(primary: Postgres, gate: Gate) {
    this.#primary = primary;
    this.url = primary.journalUrl({ port: gate.port });
    gate.aim(() => this.#primary.port);
  }

  static async start(gate: Gate): Promise<RoundDatabase> {
    return new RoundDatabase(await Postgres.start(), gate);
  }

  get primary(): Postgres {
    return this.#primary;
  }

  async addStandby(): Promise<Postgres> {
    return (this.#standby = await this.#primary.synchronousStandby());
  }

  /** Deletes the primary with its disk. The address leads to the standby even before that takes writes. */
  async failOver(beforePromotion: () => Promise<void>): Promise<void> {
    if (!this.#standby) throw new Error("the database has no standby");
    await this.#primary[Symbol.asyncDispose]();
    [this.#primary, this.#standby] = [this.#standby, undefined];
    await this.heal();
    await beforePromotion();
    await this.#primary.promote();
    this.hasFailedOver = true;
  }

  async heal(): Promise<void> {
    if (this.#primary.pid === undefined) await this.#primary.restart();
    else this.#primary.signal("SIGCONT");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#standby?.[Symbol.asyncDispose]();
    await this.#primary[Symbol.asyncDispose]();
  }
}
