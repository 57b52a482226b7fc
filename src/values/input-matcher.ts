// Matches each input of a resumed map to a task of an earlier job (K17). The leader copies results by these rules, and
// the CLI first checks the files of the same results.
//
// The newest job that has an input decides whether it has succeeded. A run without --resume thus discards the earlier
// successes, which may stem from an older version of a script.

import { commandArguments } from "./command-input.ts";
import { toPlain } from "./decode.ts";
import { withDatesAsText } from "../protocol/data/spellings.ts";
import type { FileRef } from "../protocol/data/values.ts";
import type { CommandCode } from "../protocol/model.ts";
import { lineOf } from "../text/shell/wrapped-command.ts";
import type { InputIdentity } from "../protocol/compute/resume-routes.ts";

type Filled = Pick<CommandCode, "argv" | "fill" | "cwd"> & { readonly stdin?: string | undefined };

/** Returns a function that identifies a line of input by its filled-in arguments and its files. */
export function inputIdentifier({ argv, fill, cwd, stdin }: Filled) {
  // The wrapper of a line differs between releases.
  const marked =
    lineOf(argv) === undefined ? argv.filter((one) => /\{.*\}/s.test(one)) : argv.slice(4);
  return (json: string, isReference: boolean): InputIdentity => {
    const asText = () => ({ key: withDatesAsText(json) });
    // A stored input is known only by its hash. A command without placeholders reads $SKEIN_INPUT.
    if (stdin === "input" || isReference || marked.length === 0) return asText();
    const sent: [string, string][] = [];
    const nameOf = ({ name, hash }: FileRef) => {
      sent.push([name, hash]);
      return name;
    };
    let values: string[];
    try {
      values = commandArguments({ argv: marked, fill }, toPlain(json, nameOf));
    } catch {
      // Nothing has checked that the line is valid.
      return asText();
    }
    const key = JSON.stringify([values, sent]);
    // 0.11.0 made the paths of --here absolute.
    const relative = (text: string) => text.replaceAll(`${cwd}/`, "").replace(/^\.\//, "");
    const names = sent.map(([name]) => name);
    const alias = JSON.stringify([cwd === undefined ? values : values.map(relative), names]);
    return { key, ...(alias !== key && { alias }), ...(sent.length > 0 && { sent }) };
  };
}

export class InputMatcher {
  readonly #digest: (text: string) => string;
  /**
   * Equal inputs form a linked list, from `#first` through `#next`, so that each success is used for only one of them. -1
   * ends the list.
   */
  readonly #first = new Map<string, number>();
  readonly #last = new Map<string, number>();
  readonly #next: number[] = [];
  readonly #aliases = new Map<string, string>();
  /** The inputs that the current job has. */
  #seen: string[] = [];
  #undecided = 0;

  /** `digest` can shorten the keys that are held. */
  constructor(digest = (text: string) => text) {
    this.#digest = digest;
  }

  get isDone(): boolean {
    return this.#undecided === 0;
  }

  /** Adds the next input of the resumed map. */
  add(identity: InputIdentity): void {
    const key = this.#digest(identity.key);
    const task = this.#next.push(-1) - 1;
    const first = this.#first.get(key);
    if (first === undefined) {
      this.#first.set(key, task);
      this.#undecided++;
    } else {
      this.#next[this.#last.get(key) ?? first] = task;
      this.#last.set(key, task);
    }
    if (identity.alias !== undefined) this.#aliases.set(this.#digest(identity.alias), key);
  }

  /** Takes each task of the earlier jobs, newest job first. Call `reuse` if the new task gets its result. */
  match(earlier: InputIdentity): { task: number; isExact: boolean; reuse: () => void } | undefined {
    let key = this.#digest(earlier.key);
    const isExact = this.#first.has(key);
    if (!isExact) {
      const alias = earlier.alias === undefined ? key : this.#digest(earlier.alias);
      key = this.#aliases.get(alias) ?? alias;
    }
    const task = this.#first.get(key) ?? -1;
    if (task < 0) return undefined;
    this.#seen.push(key);
    return { task, isExact, reuse: () => this.#advance(key, this.#next[task] ?? -1) };
  }

  /** Call this after the last task of each job. */
  endJob({ isRetry, isIncomplete }: { isRetry: boolean; isIncomplete: boolean }): void {
    // A retry only adds to the successes of its job. An incomplete job also discards the earlier successes of the inputs
    // that it never received.
    const decided = isRetry ? [] : isIncomplete ? this.#first.keys() : this.#seen;
    for (const key of decided) this.#advance(key, -1);
    this.#seen = [];
  }

  #advance(key: string, task: number): void {
    if (task < 0 && this.#first.get(key) !== -1) this.#undecided--;
    this.#first.set(key, task);
  }
}
