// Records a command's output in every output style as readable text.
//
// - 1│ marks a line of stdout, and 2│ a line of stderr. ␛ is the escape character.
// - Temporary output, such as progress lines and the alternate screen, is omitted.
// - Every style except "a pipe" is a terminal of 80 columns.

import { expect } from "vitest";
import { fakeIo, wordsOf, type FakeIo, type FakeOptions, type Piece } from "../fakes.fixture.ts";
import type { Io } from "../process/io.ts";
import { plainText, widthOf } from "../text/style.ts";

export interface Case {
  /** The arguments after "skein". */
  readonly line: string;
  /** A command that runs first, and whose output is not shown. */
  readonly after?: string;
  /** Creates files in the folder where the command runs. */
  readonly prepare?: () => Promise<void>;
  readonly stdin?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Sends Ctrl-C once the output matches. */
  readonly endsAt?: RegExp;
  /** The case takes seconds, so it runs only in one terminal and a pipe. */
  readonly slow?: boolean;
  /** Selects the case that also runs with --json. The default is the first, unless it says false. */
  readonly json?: boolean;
  /** Runs against a real master instead of world.fixture.ts. */
  readonly real?: boolean;
}

export type Run = (argv: readonly string[], io: Io) => Promise<number>;
/** Replaces what differs from run to run: ports, folders, durations. */
type Scrub = (text: string) => string;

const columns = 80;
const terminal = { TERM: "xterm-256color", LANG: "en_US.UTF-8" };
const styles: Readonly<Record<string, FakeOptions>> = {
  "NO_COLOR=1": { columns, env: { ...terminal, NO_COLOR: "1" } },
  "TERM=dumb LANG=C": { columns, env: { TERM: "dumb", LANG: "C" } },
  "a pipe": { env: terminal },
  "in colour": { columns, env: terminal },
};

interface Shown {
  readonly code: number;
  readonly text: string;
}

/** Records a case in all styles. Identical outputs are merged, and the color style shows only its colored lines. */
export async function transcriptOf(one: Case, run: Run, scrub: Scrub): Promise<string> {
  const shown = new Map<string, Shown>();
  for (const [style, options] of Object.entries(styles)) {
    if (one.slow && style !== "a pipe" && style !== "in colour") continue;
    const io = fakeIo({ ...options, env: { ...options.env, ...one.env }, ...stdinOf(one) });
    const code = await runUntil(one, run, io);
    shown.set(style, { code, text: scrub(textOf(io.pieces)) });
    checkStyle(style, io);
  }
  const parts = grouped(shown).map(([names, { code, text }]) => {
    return `── ${names.join(" · ")} ── exit ${code}\n${text}`;
  });
  return `${promptOf(one)}\n${parts.join("")}`;
}

function stdinOf({ stdin }: Case): Pick<FakeOptions, "stdin"> {
  return stdin === undefined ? {} : { stdin };
}

function promptOf({ line, stdin, env = {} }: Case): string {
  const pipe = stdin === undefined ? "" : `printf '${stdin.replaceAll("\n", "\\n")}' | `;
  const set = Object.entries(env).map(([name, value]) => `${name}=${value} `);
  return `$ ${pipe}${set.join("")}skein ${line}`.trimEnd();
}

/** Records the --json output into a pipe. */
export async function jsonOf(one: Case, run: Run, scrub: Scrub): Promise<string> {
  const io = fakeIo({ env: { ...terminal, ...one.env }, ...stdinOf(one) });
  const code = await runUntil(one, run, io);
  // Long-running commands print one document per line. The others print a single one.
  const { stdout, stderr } = io.text;
  expect(stdout, `${one.line}: ${stderr}`).not.toBe("");
  const documents = stdout.startsWith("{\n") ? [stdout] : stdout.trimEnd().split("\n");
  for (const document of documents) {
    expect.soft(JSON.parse(document), one.line).toMatchObject({ apiVersion: "skein/v1" });
  }
  return `${promptOf(one)}\n── a pipe ── exit ${code}\n${scrub(textOf(io.pieces))}`;
}

export async function runUntil({ line, endsAt }: Case, run: Run, io: FakeIo): Promise<number> {
  const ended = run(wordsOf(line), io);
  if (endsAt === undefined) return ended;
  let over = false;
  void ended.finally(() => (over = true)).catch(() => {});
  while (!over && !endsAt.test(io.text.stdout + io.text.stderr)) {
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  io.interrupt();
  return ended;
}

const escape = "\u001b";
/** Matches progress lines and the alternate screen. */
const takenBack = new RegExp(
  `[^\\n\\r]*\\r${escape}\\[K|${escape}\\[\\?1049h[^]*?${escape}\\[\\?1049l`,
  "g",
);

function checkStyle(style: string, { pieces }: FakeIo): void {
  const all = pieces.map((piece) => piece.text).join("");
  const text = all.replace(takenBack, "");
  if (style !== "in colour") expect.soft(text, style).not.toContain(escape);
  if (style === "a pipe") {
    expect.soft(all, style).toBe(text);
    return;
  }
  if (style.includes("LANG=C")) {
    expect.soft(all, style).toBe(text);
    expect.soft(text.replace(/\p{ASCII}/gu, ""), style).toBe("");
  }
  // An overlong word gets its own line, so that an address or command can be copied whole.
  const wide = plainText(text)
    .split("\n")
    .filter((line) => widthOf(line) > columns && /\S\s+\S/.test(line))
    // Log lines are not wrapped, because programs read them too.
    .filter((line) => !/^\d{4}-\d\d-\d\dT/.test(line))
    // An invitation's first line is pasted or passed on as one line.
    .filter((line) => !line.endsWith("npm install -g ./skein.tgz"));
  expect.soft(wide, style).toEqual([]);
}

/** Prefixes each line with its stream. */
function textOf(pieces: readonly Piece[]): string {
  let text = "";
  for (const piece of joined(pieces)) {
    const gutter = piece.stream === "stdout" ? "1│" : "2│";
    const lines = piece.text.replace(takenBack, "").split("\n");
    const open = lines.pop() ?? "";
    for (const line of lines) text += `${gutter}${line}\n`;
    if (open !== "") text += `${gutter}${open}\n`;
  }
  return text.replaceAll(escape, "␛").replaceAll("\r", "␍");
}

/** Merges consecutive writes to the same stream. */
function joined(pieces: readonly Piece[]): Piece[] {
  const runs: Piece[] = [];
  for (const piece of pieces) {
    const last = runs.at(-1);
    if (last?.stream !== piece.stream) runs.push(piece);
    else runs[runs.length - 1] = { ...last, text: last.text + piece.text };
  }
  return runs;
}

function grouped(shown: ReadonlyMap<string, Shown>): [string[], Shown][] {
  const groups: [string[], Shown][] = [];
  for (const [style, one] of shown) {
    const same = groups.find(([, { code, text }]) => code === one.code && text === one.text);
    const [, plain] = groups[0] ?? [];
    const bare = one.text.replace(/␛\[[\d;]*m/g, "");
    if (same) same[0].push(style);
    else if (bare !== plain?.text) groups.push([[style], one]);
    else groups.push([[`${style}, as above but for`], { ...one, text: withEscapes(one.text) }]);
  }
  return groups;
}

function withEscapes(text: string): string {
  return text
    .split("\n")
    .filter((line) => line.includes("␛"))
    .map((line) => `${line}\n`)
    .join("");
}
