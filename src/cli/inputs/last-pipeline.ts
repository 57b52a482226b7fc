// Makes a line of bash fail if a member of its last pipeline failed, without changing which commands run.
//
// `pipefail` would change conditions. Instead, a command after each pipeline records a failure that the pipe has hidden,
// and the records are read where the shell exits. A subshell cannot set its parent's variables, and its exit code could
// change a branch, so it reports with SIGURG, which every other process ignores by default.
//
// A pipeline counts as last if it is part of the last statement, as in `a | b && c`, or of the last statement of a loop,
// branch, subshell or function there. Bash ignores any failure of an earlier statement, so that only gets a warning.

import { shellWord } from "../../protocol/command-line.ts";
import { insertion } from "../../protocol/wrapped-line.ts";
import { scanLine } from "./bash-syntax.ts";
import { type Command, parseLine, type Pipeline, type Statement } from "./bash-tree.ts";

export interface CheckedScript {
  readonly script: string;
  /** Commands that must run before the script. */
  readonly setup: readonly string[];
}

/** What to do after a pipeline of the line. */
interface Probe {
  /** Set if the pipeline has several members. */
  record?: "last" | "earlier";
  /** Whether the shell exits next. */
  exits?: boolean;
  /** Whether && or || follows. */
  readonly isChained: boolean;
}

interface Search {
  readonly probes: Map<Pipeline, Probe>;
  readonly functions: Map<string, Command>;
  /** The functions that are being searched, which a recursive call must not enter again. */
  readonly callers: readonly string[];
}

const sigpipe = 141;
const stderrRedirection = /[2&]>|>&/;
const execRedirection = new RegExp(`\\bexec\\s[^;\\n]*(?:${stderrRedirection.source})`);

export function withPipelineCheck(script: string): CheckedScript {
  const { outline } = scanLine(script, []);
  const probes = /(?<!\|)\|(?!\|)/.test(outline) ? probesOf(parseLine(script)) : [];
  // A probe would overwrite PIPESTATUS before the line has read it.
  const usable = probes.filter(([{ end }]) => end > script.lastIndexOf("PIPESTATUS"));
  if (!usable.some(([, { record }]) => record)) return { script, setup: [] };
  let checked = script;
  for (const [{ end }, { record, exits, isChained }] of usable) {
    // A message to a redirected stderr would become part of the line's data.
    const isQuiet = stderrRedirection.test(outline.slice(end)) || execRedirection.test(outline);
    const commands = [...(record ? [records[record]] : []), ...(exits ? [verdict(isQuiet)] : [])];
    const probe = insertion(commands.join("; "), { isChained, usesStderr: exits });
    checked = checked.slice(0, end) + probe + checked.slice(end);
  }
  return { script: checked, setup: [`trap ': "\${_skein_exit=1}"' URG`] };
}

/** Lists them in descending order of position. */
function probesOf(statements: readonly Statement[]): [Pipeline, Probe][] {
  const search: Search = { probes: new Map(), functions: new Map(), callers: [] };
  searchList(statements, true, search);
  const last = statements.at(-1);
  if (last && !last.isBackground) probeAt(last, last.pipelines.length - 1, search, { exits: true });
  return [...search.probes].toSorted(([a], [b]) => b.end - a.end);
}

function searchList(statements: readonly Statement[], isLast: boolean, search: Search): void {
  const last = statements.findLast((statement) => !onlyPassesStatus(statement));
  for (const [i, statement] of statements.entries()) {
    const before = statements[i - 1];
    if (before && !before.isBackground && mayExitWithZero(statement.pipelines[0]))
      probeAt(before, before.pipelines.length - 1, search, { exits: true });
    if (!statement.isBackground && !toleratesFailure(statement))
      searchStatement(statement, isLast && statement === last, search);
  }
}

function searchStatement(statement: Statement, isLast: boolean, search: Search): void {
  for (const [i, pipeline] of statement.pipelines.entries()) {
    if (pipeline.operator === "&&" && mayExitWithZero(pipeline))
      probeAt(statement, i - 1, search, { exits: true });
    if (pipeline.isNegated) continue;
    // A function may be called both earlier and last.
    if (pipeline.members.length > 1 && search.probes.get(pipeline)?.record !== "last")
      probeAt(statement, i, search, { record: isLast ? "last" : "earlier" });
    for (const member of pipeline.members) searchCommand(member, isLast, search);
  }
}

function searchCommand(command: Command, isLast: boolean, search: Search): void {
  if (command.kind === "function") search.functions.set(command.name, command.body);
  else if (command.kind === "compound")
    for (const body of command.bodies) searchList(body, isLast, search);
  else {
    const name = command.words.find((word) => !word.includes("=")) ?? "";
    const body = search.callers.includes(name) ? undefined : search.functions.get(name);
    if (body) searchCommand(body, isLast, { ...search, callers: [...search.callers, name] });
  }
}

function probeAt({ pipelines }: Statement, i: number, { probes }: Search, task: Partial<Probe>) {
  const pipeline = pipelines[i];
  const isChained = i < pipelines.length - 1;
  if (pipeline) probes.set(pipeline, { ...probes.get(pipeline), ...task, isChained });
}

function onlyPassesStatus({ pipelines }: Statement): boolean {
  return pipelines.length === 1 && /^(?:exit|return)(?: \$\?)?$/.test(textOf(pipelines[0]));
}

function toleratesFailure({ pipelines }: Statement): boolean {
  const last = pipelines.at(-1);
  return last?.operator === "||" && /^(?:true|:|exit 0)$/.test(textOf(last));
}

function mayExitWithZero(pipeline: Pipeline | undefined): boolean {
  return /^exit(?:$| (?![1-9]))/.test(textOf(pipeline));
}

/** Returns "" unless the pipeline is one simple command. */
function textOf(pipeline: Pipeline | undefined): string {
  const [command, other] = pipeline?.members ?? [];
  return command?.kind === "simple" && !other ? command.words.join(" ") : "";
}

// ── the commands of the probes, which find $? in _skein[0], followed by PIPESTATUS ────────

const exitCodes = '"${_skein[@]:1}"';

/** If the last member has failed, bash has already seen the failure. */
function ifHidden(action: string): string {
  const isHidden = `_skein_code && _skein_code != ${sigpipe} && !_skein && !_skein[\${#_skein[@]}-1]`;
  return `for _skein_code in ${exitCodes}; do if ((${isHidden})); then ${action}; break; fi; done`;
}

const records = {
  last: ifHidden(`_skein_exit=$_skein_code _skein_last=(${exitCodes}); kill -s URG $$`),
  earlier: ifHidden(`_skein_earlier=(${exitCodes})`),
};

const tolerate = "If that is expected, as when grep finds nothing, write { COMMAND || true; }.";

function verdict(isQuiet: boolean): string {
  const say = (codes: string, text: string) =>
    isQuiet
      ? ":"
      : `echo ${shellWord(`skein: ${text}`)} \${${codes}+"Exit codes:" "\${${codes}[@]}"} >&3`;
  const warning = say(
    "_skein_earlier",
    `A member of an earlier pipeline failed, which bash ignores. To fail the task, join the commands with &&. ${tolerate}`,
  );
  const error = say("_skein_last", `A member of the last pipeline failed. ${tolerate}`);
  return [
    "if ((_skein || BASH_SUBSHELL)); then :",
    `elif [ "\${_skein_exit-}" ]; then ${error}; exec 2>&3 3>&-; exit "$_skein_exit"`,
    `elif [ "\${_skein_earlier+y}" ]; then ${warning}; unset _skein_earlier; fi`,
  ].join("; ");
}
