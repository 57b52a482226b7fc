// The developer who deploys a program: which version is live, and what follows when a job is parked.

import { present } from "../../src/core/invariants.ts";
import { Random } from "../simulator/random.ts";
import { wrappedPrefix, type Habits, type Way } from "./reads.ts";
import { merged, noDeclaration, originalName, type Declaration, type Version } from "./versions.ts";

/** `guide` has no foreign awaits. `old` has them in a bundle of 0.11.0, and `foreign` in code of this release. */
export type Style = "guide" | "foreign" | "old";

export interface Code extends Version, Habits {
  readonly name: string;
  readonly allowsForeignAwaits: boolean;
}

export interface Source {
  readonly seed: number;
  readonly style: Style;
  /** The share of the reads that are foreign awaits. */
  readonly rawShare: number;
  readonly versions: readonly Version[];
}

export class Deploys {
  live: Code;
  readonly #source: Source;
  #at = 0;
  #deploys = 0;
  /** What the remedies have changed in all later versions. */
  #hinted = noDeclaration;
  #wrapped: Way | undefined;

  constructor(source: Source) {
    this.#source = source;
    this.live = this.#build();
  }

  /** After the last version, a deploy changes no call. */
  deploy(): void {
    this.#at = Math.min(this.#at + 1, this.#source.versions.length - 1);
    this.live = this.#build();
  }

  rollBack(): void {
    this.#at = Math.max(this.#at - 1, 0);
    this.live = this.#build();
  }

  /** Returns to code that has run before, exactly as it was. */
  restore(code: Code): void {
    this.#at = this.#source.versions.findIndex(({ applied }) => applied === code.applied);
    this.live = code;
  }

  declare(declaration: Declaration): void {
    this.#hinted = merged([this.#hinted, declaration]);
    this.live = this.#build();
  }

  /** Also gives the task a limiter of its own. A read that becomes a step is an added call. */
  wrapReads(way: "unrecorded" | "wrapped"): void {
    this.#wrapped ??= way;
    this.live = this.#build();
  }

  #build(): Code {
    const { applied, declaration } = present(this.#source.versions[this.#at], "the version");
    const { seed, style, rawShare } = this.#source;
    const wrapped = this.#wrapped;
    const ofReads = { ...noDeclaration, added: wrapped === "wrapped" ? [`${wrappedPrefix}*`] : [] };
    // A rollback takes back a rename together with its declaration.
    const renamed = Object.entries(this.#hinted.renamed).filter(
      ([, name]) =>
        (name !== originalName(name)) === applied.some(({ site }) => site === originalName(name)),
    );
    const hinted = { ...this.#hinted, renamed: Object.fromEntries(renamed) };
    return {
      name: `v${++this.#deploys}`,
      applied,
      declaration: merged([declaration, hinted, ofReads]),
      allowsForeignAwaits: style === "old",
      sharesLimiter: style !== "guide" && !wrapped,
      wayOf(read) {
        const random = new Random(`${seed} ${read}`);
        if (random.chance(rawShare)) return wrapped ?? "raw";
        return random.pick(["step", "unrecorded"] as const);
      },
    };
  }
}
