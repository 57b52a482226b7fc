// Follows a variable from a line into the scripts that it runs or sources, and back out of those that it sources.
// Each call is judged where it stands, so that an assignment for one command excuses no other.

import { basename } from "node:path";
import { literalPattern, scanLine } from "./bash-syntax.ts";
import { commandsOf, takesOnlyData } from "./line-words.ts";
import {
  assigns,
  lastCommandAt,
  marksForExport,
  passes,
  readVariables,
  usedVariables,
  withoutPlaceholders,
} from "./variable-uses.ts";

export interface Script {
  readonly name: string;
  readonly text: string;
  readonly isShell: boolean;
}

export interface Use {
  readonly name: string;
  /** Undefined for the line itself. */
  readonly script: Script | undefined;
}

interface Call {
  readonly script: Script;
  /** The position of the script's name in its caller. */
  readonly at: number;
  /** The position of the word `source`, if the script runs in its caller's shell. */
  readonly sourcedAt?: number | undefined;
}

/** What a script does, apart from its callers. */
interface Reading {
  readonly names: readonly string[];
  readonly calls: readonly Call[];
}

/** Lists the uses of wanted variables whose value may have to come from the line's environment. The line's own come first. */
export function inheritedUses(
  text: string,
  known: readonly string[],
  scripts: readonly Script[],
  isWanted: (name: string) => boolean,
): Use[] {
  const line: Script = { name: "", text: withoutPlaceholders(text, known), isShell: true };
  const all = [line, ...scripts];
  const callsBy = all.map((caller) => (caller.isShell ? callsIn(caller, scripts) : []));
  // No caller spells the name of a module that Python runs with -m.
  const unnamed = scripts.filter((one) => !callsBy.flat().some(({ script }) => script === one));
  callsBy[0]?.push(...unnamed.map((script) => ({ script, at: line.text.length })));
  const readings = new Map(
    all.map((one, i) => [one, { names: namesIn(one, isWanted), calls: callsBy[i] ?? [] }]),
  );
  const names = new Set([...readings.values()].flatMap((reading) => reading.names));
  const traces = [...names].map((name) => ({ name, users: new Trace(name, readings).from(line) }));
  return all.flatMap((one) =>
    traces
      .filter(({ users }) => users.has(one))
      .map(({ name }) => ({ name, script: one === line ? undefined : one })),
  );
}

function namesIn({ text, isShell }: Script, isWanted: (name: string) => boolean): string[] {
  return isShell ? usedVariables(text, [], isWanted) : readVariables(text, isWanted);
}

/** Any mention of a script's name counts, unless it is in a comment or a command such as `chmod`. */
function callsIn(caller: Script, scripts: readonly Script[]): Call[] {
  const { text } = caller;
  const mentions = scripts
    .filter((script) => script !== caller)
    .flatMap((script) => {
      const name = new RegExp(
        `(?<![\\w.-])${literalPattern(basename(script.name))}(?![\\w.-])`,
        "g",
      );
      return [...text.matchAll(name)].map(({ index }) => ({ script, at: index }));
    });
  if (mentions.length === 0) return [];
  const { outline } = scanLine(text, []);
  return mentions
    .toSorted((a, b) => a.at - b.at)
    .flatMap(({ script, at }) => {
      const start = lastCommandAt(outline.slice(0, at));
      const words = commandsOf(text.slice(start, at)).at(-1) ?? [];
      if (outline[at] === " " || takesOnlyData(words)) return [];
      const source = /(?<!\S)(?:source|\.)\s+\S*$/.exec(outline.slice(start, at));
      return [{ script, at, sourcedAt: source ? start + source.index : undefined }];
    });
}

/** One variable's way through the scripts. */
class Trace {
  readonly #name: string;
  readonly #readings: ReadonlyMap<Script, Reading>;
  readonly #users = new Set<Script>();
  /** For each script, the preambles with which it was visited. */
  readonly #visits = new Map<Script, Set<string>>();
  readonly #effects = new Map<Script, string>();

  constructor(name: string, readings: ReadonlyMap<Script, Reading>) {
    this.#name = name;
    this.#readings = readings;
  }

  /** Returns the scripts that may use the variable before anything has given them a value. */
  from(line: Script): ReadonlySet<Script> {
    this.#visit(line, "");
    return this.#users;
  }

  /** A sourced script shares its caller's shell, whose state the `preamble` recreates. */
  #visit(script: Script, preamble: string): void {
    const name = this.#name;
    const visits = this.#visits.get(script) ?? new Set();
    if (visits.has(preamble)) return;
    this.#visits.set(script, visits.add(preamble));
    const { names = [], calls = [] } = this.#readings.get(script) ?? {};
    const upTo = (end: number) => preamble + this.#withSourced(script, end);
    if (names.includes(name)) {
      const text = upTo(script.text.length);
      const isUser =
        text === script.text || namesIn({ ...script, text }, (one) => one === name).length > 0;
      if (isUser) this.#users.add(script);
    }
    for (const { script: callee, at, sourcedAt } of calls) {
      const before = upTo(at);
      if (passes(before, name)) continue;
      this.#visit(callee, sourcedAt === undefined ? "" : `${this.#summaryOf(before)}\n`);
    }
  }

  /** The start of a script's text, in which each `source` is preceded by what its file does to the variable. */
  #withSourced(script: Script, end: number): string {
    let text = script.text.slice(0, end);
    for (const { script: file, at, sourcedAt } of this.#readings.get(script)?.calls.toReversed() ??
      [])
      if (sourcedAt !== undefined && at < end)
        text = text.slice(0, sourcedAt) + this.#effectOf(file) + text.slice(sourcedAt);
    return text;
  }

  #effectOf(file: Script): string {
    if (!this.#effects.has(file)) {
      // Files may source each other.
      this.#effects.set(file, "");
      this.#effects.set(file, this.#summaryOf(`${this.#withSourced(file, file.text.length)}\n`));
    }
    return this.#effects.get(file) ?? "";
  }

  /** One command that leaves the variable as the text does. More words may follow it. */
  #summaryOf(text: string): string {
    const name = this.#name;
    if (!text.includes(name)) return "";
    const word = assigns(text, name) ? `${name}=1` : name;
    if (marksForExport(text, name)) return `export ${word} `;
    return word === name ? "" : `declare ${word} `;
  }
}
