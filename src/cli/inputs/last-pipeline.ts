// Makes a script of bash fail if a member of its last pipeline failed, without changing which commands run.
//
// `pipefail` would change conditions, so PIPESTATUS is read after the script instead. It does not survive the end of a
// subshell, a function or a `while` loop. If the script ends with one of those, it is also read at the end of that body.

import { withEpilogue } from "../../protocol/wrapped-line.ts";
import { literalPattern, scanLine } from "./bash-syntax.ts";

/** A position that directly follows the last pipeline. */
interface Ending {
  readonly at: number;
  /** Whether the shell or subshell exits there. */
  readonly exits: boolean;
}

const sigpipe = 141;
/** Stands for the operator << in an outline. Patterns treat it as a blank. */
const documentMark = "\v";
const redirections = /(?:[^\S\n]*[\d&]?[<>]+[&|]?[ \t]*[^\s;&|()<>]+)*[\s;]*$/;
const stderrRedirection = /[2&]>|>&/;
const execRedirection = new RegExp(`\\bexec\\s[^;\\n]*(?:${stderrRedirection.source})`);
const toleratesFailure = /\|\|\s*(?:true|:|exit 0)[\s;]*$/;
const call = /(?:^|[;&\n({]|\bdo\s)\s*(?:time\s+|\w+=\S*\s+)*([\w:.-]+)(?:[ \t][^;&|\n()]*)?$/;

export function withPipelineCheck(script: string): string {
  const outline = outlineOf(script);
  const endings = endingsFrom(outline, { at: script.length, exits: true });
  if (endings.some(({ at }) => toleratesFailure.test(outline.slice(0, at)))) return script;
  const records = endings.map((_, depth) => `_skein${depth}`);
  return endings.reduce((text, { at, exits }, depth) => {
    const own = `_skein${depth}`;
    // A message to a redirected stderr would become part of the line's data.
    const isQuiet = stderrRedirection.test(outline.slice(at)) || execRedirection.test(outline);
    const epilogue = exits ? checkStatus(own, records.slice(depth), isQuiet) : recordStatus(own);
    return withEpilogue(text.slice(0, at), epilogue) + text.slice(at);
  }, script);
}

/** Keeps the positions and the structure. Quoted text and substitutions become x, and comments and here-documents blanks. */
function outlineOf(script: string): string {
  const { syntax, isInWord } = scanLine(script, []);
  return script.replace(/./gs, (char, at: number) => {
    if (isInWord[at] || (syntax[at] === "command" && /^[<>]\(/.test(script.slice(at, at + 2))))
      return "x";
    if (syntax[at] === "literal" && script.startsWith("<<", at)) return documentMark;
    return syntax[at] === "command" ? char : " ";
  });
}

/** Lists the ending and those nested in it, in descending order of position. */
function endingsFrom(outline: string, ending: Ending): Ending[] {
  const inner = innerEnding(outline.slice(0, ending.at).replace(redirections, ""));
  if (!inner) return [ending];
  // An epilogue after the operator of a here-document would become its text.
  if (outline.slice(0, inner.at).split("\n").at(-1)?.includes(documentMark)) return [ending];
  return [ending, ...endingsFrom(outline, inner)];
}

function innerEnding(code: string): Ending | undefined {
  const exit = /(?<=[;\n]\s*)(exit|return)(?:\s+\$\?)?$/.exec(code);
  if (exit) return { at: exit.index, exits: exit[1] === "exit" };
  const closer = /(?<=[;\n]\s*)(?:done|\})$/.exec(code);
  if (closer) return { at: closer.index, exits: false };
  // A negated subshell would turn the failure into a success.
  if (code.endsWith(")"))
    return /(?:^|[\s;&|(])!\s+\(/.test(code) ? undefined : { at: code.length - 1, exits: true };
  const [, name] = call.exec(code) ?? [];
  return name === undefined ? undefined : functionEnding(code, literalPattern(name));
}

function functionEnding(code: string, name: string): Ending | undefined {
  const start = code.search(`(?:\\bfunction\\s+${name}|(?<![\\w:.-])${name}\\s*\\(\\))\\s*\\{\\s`);
  if (start < 0) return undefined;
  let depth = 0;
  for (const brace of code.slice(start).matchAll(/\{(?=\s)|(?<=[;&\n]\s*|[)}]\s+)\}/g)) {
    depth += brace[0] === "{" ? 1 : -1;
    if (depth === 0) return { at: start + brace.index, exits: false };
  }
  return undefined;
}

/** A record is an array of $? and the exit codes of the members. This preserves $?, and does not trigger `set -e`. */
function recordStatus(record: string): string {
  return `{ ${record}=("$?" "\${PIPESTATUS[@]}"); ((!${record})) || (exit "$${record}") && :; } 2>/dev/null`;
}

function checkStatus(own: string, records: readonly string[], isQuiet: boolean): string {
  return [
    recordStatus(own),
    "{ set +euvx; trap - ERR DEBUG; } 2>/dev/null",
    `if ((${own})); then exit "$${own}"; fi`,
    ...records.map((record) => checkMembers(record, isQuiet)),
  ].join("; ");
}

/** If the script succeeded although the last member failed, the pipeline was a condition or was negated. */
function checkMembers(record: string, isQuiet: boolean): string {
  const members = `"\${${record}[@]:1}"`;
  const hasFailed = `((_code && _code != ${sigpipe} && !${record}[\${#${record}[@]}-1]))`;
  const report = `echo "skein: A member of the last pipeline failed. Exit codes:" ${members} >&2`;
  return `for _code in ${members}; do if ${hasFailed}; then ${isQuiet ? ":" : report}; exit "$_code"; fi; done`;
}
