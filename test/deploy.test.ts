// Checks the Prometheus and Grafana files against a master's metrics registry. Every name must exist, every
// alert must have a runbook, and promtool must report no problems.

import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { ApiWorld } from "../src/master/api/api-world.fixture.ts";
import { alertTable, isAlertName, runbookOf } from "../src/protocol/alerts.ts";
import { limits } from "../src/protocol/limits.ts";
import { pastLimits } from "../src/protocol/limits/past.ts";
import { allMetrics } from "./reference/metrics.ts";
import { findTool, howToGet } from "./tools/find-tool.ts";

const fileOf = (path: string) => fileURLToPath(new URL(`../${path}`, import.meta.url));
const read = (path: string) => readFileSync(fileOf(path), "utf8");
const alertsPath = "deploy/prometheus/alerts.yml";
const promtool = { name: "promtool", debian: "prometheus" };

const all = allMetrics();
const series = new Set(
  all.flatMap(({ name, type }) =>
    type === "histogram" ? [`${name}_bucket`, `${name}_sum`, `${name}_count`] : [name],
  ),
);
const labels = new Set([...all.flatMap((metric) => metric.labels), "job", "instance", "le"]);

function unknownNames(text: string): string[] {
  const named = text.match(/\b(?:skein|process)_[a-z_]+/g) ?? [];
  return named.filter((name) => !series.has(name));
}

function unknownLabels(text: string): string[] {
  const matched = [...text.matchAll(/\b([a-z]+) ?(?:=~?|!=|!~) ?\\?"/g)].map(([, name]) => name);
  const grouped = [...text.matchAll(/\bby \(([^)]*)\)/g)].flatMap(([, names]) =>
    (names ?? "").split(",").map((name) => name.trim()),
  );
  return [...matched, ...grouped].filter((name) => !labels.has(name ?? "")) as string[];
}

/** Collects the Grafana dashboard's query expressions at any depth. */
function expressions(value: unknown): string[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) =>
    key === "expr" ? [String(inner)] : expressions(inner),
  );
}

test("the dashboard and the alerts name only metrics and labels that there are", () => {
  const shown = expressions(JSON.parse(read("deploy/grafana/skein.json")));
  const alerts = read(alertsPath);
  expect(shown.length).toBeGreaterThan(20);
  expect(unknownNames([...shown, alerts].join("\n"))).toEqual([]);
  expect(unknownLabels([...shown, alerts].join("\n"))).toEqual([]);
});

test("the runbooks name only metrics that there are", () => {
  expect(unknownNames(read("docs/runbooks.md"))).toEqual([]);
});

const alertNames = Object.keys(alertTable).filter(isAlertName);

test("every alert and every rule has its runbook, and there is no other", () => {
  const rules = [...read(alertsPath).matchAll(/- alert: (\w+)/g)].map(([, name = ""]) => name);
  const urls = [...read(alertsPath).matchAll(/runbook_url: (\S+)/g)].map(([, url = ""]) => url);
  const sections = [...read("docs/runbooks.md").matchAll(/^## (.+)$/gm)].map(
    ([, name = ""]) => name,
  );
  const urlOf = (name: string) => `docs/runbooks.md#${name.toLowerCase()}`;
  expect(rules).toHaveLength(27);
  expect(urls).toEqual(rules.map(urlOf));
  const expected = new Set([...urls, ...alertNames.map(runbookOf)]);
  expect(sections.map(urlOf).toSorted()).toEqual([...expected].toSorted());
});

test("the rules that are named after alerts have the table's severity", () => {
  const rules = [...read(alertsPath).matchAll(/- alert: Skein(\w+)[^]*?severity: (\w+)/g)];
  const severities = new Map(rules.map(([, name, severity]) => [name, severity]));
  expect(alertNames.map((name) => [name, severities.get(name)])).toEqual(
    alertNames.map((name) => [name, alertTable[name].rule]),
  );
});

test("the manual gives each alert the table's level, runbook and grace period", () => {
  const rows = read("docs/reference/events.md").match(/^\| \[.*$/gm) ?? [];
  for (const name of alertNames) {
    const link = `[${name}](${runbookOf(name).replace("docs", "..")})`;
    const [, , levels = "", delay = ""] = rows.find((row) => row.includes(link))?.split("|") ?? [];
    const { level, hasGrace = false } = alertTable[name];
    const documented = [/\w+/.exec(levels)?.[0], /^ 20 s(;| $)/.test(delay)];
    expect([name, ...documented]).toEqual([name, level, hasGrace]);
  }
});

test("an alert has the threshold of the rule with its name (X14)", () => {
  const rules = read(alertsPath).matchAll(/- alert: Skein(\w+)\s+expr:([^]*?)\n +for:/g);
  const thresholds = [...rules]
    .filter(([, name = ""]) => isAlertName(name))
    .map(([, name, expr = ""]) => [name, Number(/[<>] ([\d.]+)$/.exec(expr)?.[1] ?? 0)]);
  // A threshold of 0 means that any case counts.
  expect(Object.fromEntries(thresholds)).toEqual({
    MasterAway: 0,
    ArchiveTrouble: pastLimits.archiveBehindBatches,
    DiskFull: pastLimits.diskFullShare,
    SnapshotFailing: 0,
    CodeChanged: 0,
    JournalEngine: 0,
    JournalSlow: pastLimits.journalSlowMs / 1_000,
    EventLoopLag: pastLimits.eventLoopLagMs / 1_000,
    ClockSkew: limits.clockSkewMs / 1_000,
    ServiceShort: 0,
    NoGateway: 0,
    DataUnreadable: 0,
    ScheduleStopped: 0,
    TaskFailing: 0,
    TaskDown: 0,
    WorkStalled: 0,
    JobsParked: 0,
    UndoFailing: 0,
    UndoFailed: 0,
    TokenEnding: pastLimits.tokenEndingMs / 1_000,
  });
});

test("names follow the conventions: units in full, counters end in _total", () => {
  for (const { name, type } of all) {
    expect([name, name.endsWith("_total")]).toEqual([name, type === "counter"]);
    expect(name).not.toMatch(/_(ms|millis|mb|kb|percent)(_|$)/);
  }
});

const tool = findTool(promtool);

describe.skipIf(tool === undefined)(`promtool (${howToGet(promtool)})`, () => {
  const check = (args: readonly string[], input?: string) => {
    const { status, stdout, stderr } = spawnSync(tool ?? "", args, { input, encoding: "utf8" });
    return { status, said: stderr + (status === 0 ? "" : stdout) };
  };

  test("finds nothing wrong with the metrics of a master that has worked", async () => {
    await using world = await ApiWorld.open();
    const worker = await world.register();
    const job = await world.submit([1, 2], {}, { queue: "a.b:c@d" });
    await world.work(worker, job);
    const { text } = await world.get("/metrics");
    expect(check(["check", "metrics"], text)).toEqual({ status: 0, said: "" });
  });

  test("finds nothing wrong with the alerts", () => {
    expect(check(["check", "rules", fileOf(alertsPath)])).toEqual({ status: 0, said: "" });
  });

  test("reads the example of a scrape", () => {
    const args = ["check", "config", "--syntax-only", fileOf("deploy/prometheus/scrape.yml")];
    expect(check(args)).toEqual({ status: 0, said: "" });
  });
});
