// skein doctor: checks this machine and the cluster for common problems.

import type { Command } from "commander";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { plural } from "../../text/format.ts";
import { clusterOptions, described, jsonOption } from "../invocation/options.ts";
import { worstOf, type CheckResult, type Level } from "../doctor/check-result.ts";
import type { DoctorOptions, Examined } from "../doctor/examine.ts";
import type { Style } from "../text/style.ts";
import { wrapped } from "../text/wrap.ts";

export function defineDoctor(doctor: Command, cli: Cli): void {
  const text =
    "Check this machine and the cluster for common problems, and suggest fixes.\n" +
    "Exits with 1 if a check fails. Without a cluster, only this machine is checked.";
  described(doctor, text, [
    "skein doctor",
    "skein doctor --backup /backups",
    "skein doctor --json | jq -r '.checks[] | select(.level == \"bad\") | .todo'",
  ]);
  clusterOptions(
    jsonOption(doctor)
      .option("--all", "also show the details of passed checks")
      .option("--backup <path>", "also check a backup file, or a directory of backups"),
  ).action(async (options: DoctorOptions & { readonly all?: boolean }) => {
    const { examine } = await import("../doctor/examine.ts");
    if (!options.json) cli.progress(`checking ${cli.err.symbols.ellipsis}`);
    const examined = await examine(await cli.selectCluster(options), cli.io);
    const { results, localOnly } = examined;
    cli.progress("");
    const level = worstOf(results);
    if (level === "bad") cli.exitCode = exitCodes.failed;
    if (options.json) {
      return cli.json({ level, localOnly: localOnly ?? null, checks: results });
    }
    cli.print(page(examined, options.all ?? false, cli));
  });
}

function page({ results, localOnly }: Examined, all: boolean, cli: Cli): string {
  const style = cli.out;
  const { width } = style;
  const head = style.bold(verdictOf(results));
  const only = localOnly === undefined ? [] : wrapped(`This machine only: ${localOnly}`, width);
  const of = (level: Level) => results.filter((one) => one.level === level);
  const shown = all ? results : [...of("bad"), ...of("warn"), ...of("unknown")];
  const well = all ? [] : of("ok");
  const column = Math.max(0, ...shown.map(({ check }) => check.length));
  const lines = shown.flatMap((result) => linesOf(result, column, width, style));
  if (well.length > 0)
    lines.push(
      ...wellLines(well, style),
      "",
      "`skein doctor --all` shows the details of every check.",
    );
  return [head, ...only, "", ...lines].map((line) => `${line}\n`).join("");
}

/** Lists passed checks by name only, so that the verdict and the problems fit on one screen. */
function wellLines(results: readonly CheckResult[], style: Style): string[] {
  const names = results.map(({ check }) => check).join(", ");
  const indent = " ".repeat(6);
  const [first = "", ...more] = wrapped(indent + names, style.width);
  return [style.green("ok".padEnd(6)) + first.slice(indent.length), ...more];
}

function verdictOf(results: readonly CheckResult[]): string {
  const of = (level: Level) => results.filter((one) => one.level === level).length;
  const [bads, warns] = [of("bad"), of("warn")];
  if (bads + warns === 0) return `No problems found in ${plural(of("ok"), "check")}.`;
  const parts = [
    bads > 0 ? plural(bads, "problem") : "",
    warns > 0 ? plural(warns, "warning") : "",
  ];
  return `${parts.filter((part) => part !== "").join(", ")}.`;
}

const words: Readonly<Record<Level, string>> = {
  ok: "ok",
  warn: "warn",
  bad: "bad",
  unknown: "?",
};

function linesOf(result: CheckResult, column: number, width: number, style: Style): string[] {
  const { check, level, what, why, todo } = result;
  const paints = { ok: style.green, warn: style.yellow, bad: style.red, unknown: style.dim };
  const indent = column + 8;
  const block = (name: string, text: string | undefined) =>
    (text ?? "")
      .split("\n")
      .filter((line) => line !== "")
      .flatMap((line, i) => {
        const label = i === 0 ? style.dim(name) : " ".repeat(name.length);
        return wrapped(line, width - indent - 5).map(
          (part, k) => " ".repeat(indent) + (k === 0 ? label : "    ").padEnd(4) + ` ${part}`,
        );
      });
  const [first = "", ...more] = what.split("\n").flatMap((line) => wrapped(line, width - indent));
  return [
    `${paints[level](words[level].padEnd(4))}  ${check.padEnd(column)}  ${first}`,
    ...more.map((part) => " ".repeat(indent) + part),
    ...block("why ", why),
    ...block("do  ", todo),
  ];
}
