import { expect, test } from "vitest";
import type { Finding } from "./finding.ts";
import { incidentsOf } from "./group.ts";

const count = 1_000;

test.each(["WorkerLost", "JournalSlow"])(
  "%s that comes again and again is grouped without comparing all pairs, which would stall the leader",
  (kind) => {
    let polls = 0;
    const findings = Array.from({ length: count }, (_, i): Finding => {
      const wall = i * 100_000;
      const times = { until: wall, began: [wall, wall], recorded: wall } as const;
      return {
        kind,
        about: ["a"],
        text: "",
        get since() {
          polls++;
          return wall;
        },
        ...times,
        rows: [{ index: i + 1, n: 1 }],
        proof: [],
      };
    });
    expect(incidentsOf(findings)).toHaveLength(count);
    expect(polls).toBeGreaterThan(0);
    expect(polls).toBeLessThan(50 * count);
  },
);
