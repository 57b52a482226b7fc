// Fills the table of docs/reference/metrics.md from a master's registry.

import { HandClock } from "../../src/lib/hand-clock.fixture.ts";
import { Metrics } from "../../src/master/health/metrics/metrics.ts";
import type { MetricInfo } from "../../src/master/health/metrics/registry.ts";
import { addStateGauges, type GaugeSources } from "../../src/master/api/cluster/state-gauges.ts";

export function withMetrics(page: string): string {
  const rows = allMetrics().map(({ name, type, labels, help }) => {
    const named = labels.map((label) => `\`${label}\``).join(", ");
    return `| \`${name}\` | ${[type, named, ...helpCells(help)].join(" | ")} |\n`;
  });
  return page.replace(/(^\| `\w+` .*\n)+/m, () => rows.join("").replaceAll("|  ", "| "));
}

export function allMetrics(): readonly MetricInfo[] {
  const metrics = new Metrics(new HandClock());
  metrics.stop();
  // The sources are read only during a scrape.
  addStateGauges(metrics, {} as GaugeSources);
  return metrics.registry.all;
}

/** The page explains the sentences that many metrics share once, and names them in a column. */
function helpCells(help: string): readonly [masters: string, description: string] {
  const shared = Object.entries({
    " Counted by the leader: sum over all masters.": "sum",
    " Identical on all up-to-date masters; aggregate with max.": "max",
    " Not reported by a standby.": "leader",
    " Reported only by the leader.": "leader",
    " Reported by the leader, from the start of its term.": "term",
  });
  const [sentence, masters] = shared.find(([one]) => help.includes(one)) ?? ["", ""];
  const labelLimit = / At most (100 queues|200 tasks) are named; the rest are counted as "other"\./;
  return [masters, help.replace(sentence, "").replace(labelLimit, "")];
}
