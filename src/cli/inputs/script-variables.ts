// Follows a variable from a line into the scripts that it runs or sources, and back out of those that it sources.
// Each call is checked at its own position, so `X=1 a` does not cover a later command.

import { basename } from "node:path";
import { literalPattern } from "./bash-syntax.ts";
import { commandsOf, takesOnlyData } from "./line-words.ts";
import {
  assigns,
  exitsOf,
  isProvided,
  lastCommandStart,
  lookupsIn,
  marksForExport,
  reachesChild,
  scanUses,
  upTo,
  withoutPlaceholders,
  type Code,
  type VariableUse,
} from "./variable-uses.ts";

export interface Script {
  readonly name: string;
  readonly text: string;
  readonly isShell: boolean;
}

export interface InheritedUse {
  readonly name: string;
  /** Undefined for the line itself. */
  readonly script: Script | undefined;
}

interface Call {
  readonly script: Script;
  /** The position of the word `source` if there is one, or else of the script's name. */
  readonly at: number;
  readonly isSourced: boolean;
}

interface ScriptFacts {
  readonly code: Code;
  readonly uses: readonly VariableUse[];
  /** In the order of their positions. */
  readonly calls: Call[];
}

/** Stands for a script in another language, in which no assignment is recognized. */
const noCode: Code = { text: "", outline: "" };

/** Lists the uses of wanted variables whose value may have to come from the line's environment. The line's own come first. */
export function inheritedUses(
  text: string,
  known: readonly string[],
  scripts: readonly Script[],
  isWanted: (name: string) => boolean,
): InheritedUse[] {
  const line: Script = { name: "", text: withoutPlaceholders(text, known), isShell: true };
  const facts = new Map([line, ...scripts].map((one) => [one, factsOf(one, scripts)]));
  const called = [...facts.values()].flatMap(({ calls }) => calls.map(({ script }) => script));
  // Quotes may break up a script's name.
  for (const script of scripts.filter((one) => !called.includes(one)))
    facts.get(line)?.calls.push({ script, at: line.text.length, isSourced: false });
  const names = new Set([...facts.values()].flatMap(({ uses }) => uses.map(({ name }) => name)));
  const traces = [...names]
    .filter(isWanted)
    .map((name) => ({ name, users: new Trace(name, facts).from(line) }));
  return [line, ...scripts].flatMap((one) =>
    traces
      .filter(({ users }) => users.has(one))
      .map(({ name }) => ({ name, script: one === line ? undefined : one })),
  );
}

function factsOf(script: Script, all: readonly Script[]): ScriptFacts {
  if (!script.isShell) return { code: noCode, uses: lookupsIn(script.text), calls: [] };
  const { code, uses } = scanUses(script.text);
  const others = all.filter((one) => one !== script);
  const calls = others.flatMap((callee) => callsIn(code, callee, spellingOf(callee, all)));
  return { code, uses, calls: calls.toSorted((a, b) => a.at - b.at) };
}

/** Callers spell a script's directory in different ways, so it counts only if it tells two scripts apart. */
function spellingOf(script: Script, all: readonly Script[]): RegExp {
  const file = basename(script.name);
  const isAmbiguous = all.some((one) => one !== script && basename(one.name) === file);
  const path = literalPattern(isAmbiguous ? script.name : file);
  const module = literalPattern(script.name.replace(/\.py$/, "").replaceAll("/", "."));
  return new RegExp(`(?:(?<![\\w.-])${path}|-m\\s+${module})(?![\\w.-])`, "g");
}

/** Any mention of a script counts, unless it is in a comment, a here-document or a command such as `chmod`. */
function callsIn({ text, outline }: Code, script: Script, spelling: RegExp): Call[] {
  return [...text.matchAll(spelling)].flatMap(({ index }) => {
    const start = lastCommandStart(outline.slice(0, index));
    const words = commandsOf(text.slice(start, index)).at(-1) ?? [];
    if (outline[index] === " " || takesOnlyData(words)) return [];
    const source = /(?<!\S)(?:source|\.)\s+\S*$/.exec(outline.slice(start, index));
    return [{ script, at: source ? start + source.index : index, isSourced: source !== null }];
  });
}

/** Traces one variable through the scripts. */
class Trace {
  readonly #name: string;
  readonly #facts: ReadonlyMap<Script, ScriptFacts>;
  readonly #users = new Set<Script>();
  /** For each script, the preambles with which it was visited. */
  readonly #visits = new Map<Script, Set<string>>();
  readonly #effects = new Map<Script, string>();

  constructor(name: string, facts: ReadonlyMap<Script, ScriptFacts>) {
    this.#name = name;
    this.#facts = facts;
  }

  /** Returns the scripts that may use the variable before anything has given them a value. */
  from(line: Script): ReadonlySet<Script> {
    this.#visit(line, "");
    return this.#users;
  }

  /** A sourced script shares its caller's shell, whose state the `preamble` recreates. */
  #visit(script: Script, preamble: string): void {
    const facts = this.#facts.get(script);
    const visits = this.#visits.get(script) ?? new Set();
    if (!facts || visits.has(preamble)) return;
    this.#visits.set(script, visits.add(preamble));
    const before = (at: number) => inserted(this.#withSourced(facts, at), 0, preamble);
    if (facts.uses.some((use) => use.name === this.#name && !isProvided(before(use.at), use)))
      this.#users.add(script);
    for (const { script: callee, at, isSourced } of facts.calls) {
      const code = before(at);
      if (!reachesChild(code, this.#name))
        this.#visit(callee, isSourced ? `${this.#summaryOf([code])}\n` : "");
    }
  }

  /** A script's code up to `end`, in which each `source` is preceded by what its file does to the variable. */
  #withSourced({ code, calls }: ScriptFacts, end: number): Code {
    return calls
      .filter(({ at, isSourced }) => isSourced && at < end)
      .reduceRight(
        (all, { at, script }) => inserted(all, at, this.#effectOf(script)),
        upTo(code, end),
      );
  }

  #effectOf(file: Script): string {
    const facts = this.#facts.get(file);
    if (facts && !this.#effects.has(file)) {
      // Files may source each other.
      this.#effects.set(file, "");
      const ends = exitsOf(facts.code).map((at) => this.#withSourced(facts, at));
      this.#effects.set(file, this.#summaryOf(ends.map((end) => inserted(end, Infinity, "\n"))));
    }
    return this.#effects.get(file) ?? "";
  }

  /** One command with the effect that all of these have on the variable. More words may follow it. */
  #summaryOf(ways: readonly Code[]): string {
    const name = this.#name;
    const word = ways.every((code) => assigns(code, name)) ? `${name}=1` : name;
    if (ways.every((code) => marksForExport(code, name))) return `export ${word} `;
    return word === name ? "" : `declare ${word} `;
  }
}

/** The words must have no quotes, so that they are their own outline. */
function inserted({ text, outline }: Code, at: number, words: string): Code {
  const into = (all: string) => all.slice(0, at) + words + all.slice(at);
  return { text: into(text), outline: into(outline) };
}
