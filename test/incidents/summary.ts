/** The results of a run in Markdown. */
import type { Expected } from "./expected.ts";
import { isFound, score, total, type Observed } from "./score.ts";
import type { Round } from "./side-by-side.ts";

export function summary(rounds: readonly Round[]): string {
  const played = rounds.filter((round) => round.kind === "played");
  const sum = total(played);
  const rows = [
    ["right first lines", `${sum.rightLines} of ${sum.lines}`],
    ["faults found", `${sum.found} of ${sum.faults}`],
    ["other faults, which no rule names: nobody was blamed", `${sum.admitted} of ${sum.nameless}`],
    [`incidents in ${sum.healthyRounds} healthy rounds`, `${sum.falseAlarms}`],
    ["rounds that were void or skipped", `${rounds.length - played.length} of ${rounds.length}`],
  ];
  const table = [["what", "count"], ["---", "---"], ...rows].map((row) => `| ${row.join(" | ")} |`);
  const notes = rounds.flatMap((round) => flaws(round).map((one) => `- \`${round.name}\`: ${one}`));
  return [table.join("\n"), ...(notes.length > 0 ? [notes.join("\n")] : [])].join("\n\n");
}

/** Everything that went wrong in a round. */
export function flaws(round: Round): string[] {
  if (round.kind !== "played") return [`${round.kind}, because ${round.why}.`];
  const { wrongLines, strays, admitted } = score(round);
  return [
    ...missed(round).map((one) => `not found: ${causeText(one)}.`),
    ...wrongLines.map((line) => `wrong first line: "${line}"`),
    ...strays.map((line) => `wrong further line: "${line}"`),
    ...(admitted === false ? [`the report on its time says: "${round.span?.text}"`] : []),
  ];
}

function missed({ expected, reports }: Observed): Expected[] {
  const findings = reports.flatMap((report) => report.findings);
  return expected.filter((one) => one.cause.length > 0 && !isFound(one, findings));
}

export function causeText({ cause }: Expected): string {
  const each = cause.map(({ kind, about, says }) =>
    [kind, about.join("/"), says && `with "${says}"`].filter(Boolean).join(" "),
  );
  return each.join(", or ") || "no rule names it";
}
