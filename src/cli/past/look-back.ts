// What `--at` changes for a command: the client reads a moment, the moment is said first (X9), and suggested
// commands stay in the past.

import type { AsOf } from "../../client/index.ts";
import type { Step } from "../text/wrap.ts";
import { parseMoment } from "./moment-flag.ts";

/** These commands take `--at`. */
const looksBack = /^skein (status|why|(job|task|worker|queue|service|schedule) (list|get))\b/;
/** These show what never changes. */
const isTimeless = /^skein (logs|results|incident)\b/;

export class LookBack {
  /** The moment as the API takes it. */
  readonly at: string;
  /** Set by the first answer. */
  asOf: AsOf | undefined;
  readonly #say: (text: string) => void;

  constructor(typed: string, now: number, say: (text: string) => void) {
    this.at = parseMoment(typed, "--at", now);
    this.#say = say;
  }

  readonly onAsOf = (asOf: AsOf): void => {
    if (this.asOf) return;
    this.asOf = asOf;
    for (const line of asOfLines(asOf)) this.#say(line);
  };

  /** Drops the commands that change something, since their reason may be gone by now. */
  steps(steps: readonly Step[]): readonly Step[] {
    return steps.flatMap(([what, command]): Step[] => {
      if (looksBack.test(command)) return [[what, `${command} --at ${this.at}`]];
      return isTimeless.test(command) ? [[what, command.replace(/ -f$/, "")]] : [];
    });
  }
}

export function asOfLines({ time, batch, recorded, silentUntil, contradiction }: AsOf): string[] {
  const [day, clock] = local(time);
  const since = (iso: string) => (local(iso)[0] === day ? local(iso)[1] : local(iso).join(" "));
  const last = since(recorded) === clock ? "" : `, which was recorded at ${since(recorded)}`;
  const silence = silentUntil && `from ${since(recorded)} to ${since(silentUntil)}`;
  return [
    ...(contradiction ? [`${contradiction} Ask another master with --url.`] : []),
    `As of ${day} ${clock}, after batch ${batch}${last}:`,
    ...(silence ? [`Nothing was recorded ${silence}. The cluster may have been down.`] : []),
  ];
}

function local(iso: string): readonly [day: string, clock: string] {
  const date = new Date(iso);
  const shown = new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString();
  return [shown.slice(0, 10), shown.slice(11, 19)];
}
