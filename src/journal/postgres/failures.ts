// Remembers why a journal's calls to PostgreSQL fail, so that the master can name the cause.
//
// Reads and appends are tracked separately. They use different connections, and a read-only database fails only one.

import { systemClock } from "../../lib/clock.ts";
import type { EngineWarning, Journal } from "../journal.ts";
import { warnMs, type Database } from "./database.ts";
import { DatabaseFailure } from "./errors.ts";

interface Failed {
  readonly cause: DatabaseFailure;
  readonly at: number;
}

export class Failures {
  readonly #database: Pick<Database, "loginAdvice">;
  #latest: { read?: Failed | undefined; append?: Failed | undefined } = {};
  /** A small batch may still fit on a full disk, so one success does not end this warning. */
  #full: Failed | undefined;

  constructor(database: Pick<Database, "loginAdvice">) {
    this.#database = database;
  }

  async noting<T>(way: "read" | "append", call: Promise<T>): Promise<T> {
    try {
      const result = await call;
      this.#latest[way] = undefined;
      return result;
    } catch (cause) {
      if (!(cause instanceof DatabaseFailure)) throw cause;
      const failed = { cause, at: systemClock.now() };
      this.#latest[way] = failed;
      if (cause.kind === "full") this.#full = failed;
      throw cause;
    }
  }

  /** A probe without a response proves nothing, so the next append has to find out. */
  async probing(call: Promise<void>): Promise<void> {
    await this.noting("append", call).catch((cause: unknown) => {
      if (!(cause instanceof DatabaseFailure)) throw cause;
      if (!cause.isRefusal) this.#latest.append = undefined;
    });
  }

  /** The journal has grown, so the database accepts somebody's appends. */
  grown(): void {
    this.#latest = {};
  }

  get failure(): Journal["failure"] {
    const cause = recent(this.#latest.append) ?? recent(this.#latest.read);
    return cause && this.wordsOf(cause);
  }

  get refusal(): Journal["failure"] {
    const cause = recent(this.#latest.append);
    return cause?.isRefusal ? this.wordsOf(cause) : undefined;
  }

  /** Whether appends are refused, or may be because reads are. */
  get isRefused(): boolean {
    return this.#refused() !== undefined;
  }

  get warnings(): EngineWarning[] {
    const [refused, full] = [this.#refused(), recent(this.#full)];
    return [
      ...(refused ? [{ kind: "refused", ...this.wordsOf(refused) } as const] : []),
      ...(full ? [{ kind: "file_full", ...this.wordsOf(full) } as const] : []),
    ];
  }

  #refused(): DatabaseFailure | undefined {
    return [this.#latest.append, this.#latest.read].map(recent).find((cause) => cause?.isRefusal);
  }

  wordsOf({ message, todo, isOfLogin }: DatabaseFailure): Pick<EngineWarning, "text" | "todo"> {
    return {
      text: `Skein ${message}.`,
      todo: isOfLogin ? `${todo} ${this.#database.loginAdvice}` : todo,
    };
  }
}

function recent(failed: Failed | undefined): DatabaseFailure | undefined {
  return failed && systemClock.now() - failed.at < warnMs ? failed.cause : undefined;
}
