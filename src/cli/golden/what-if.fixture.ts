// The fake cluster's answers to what-if.

import type { WhatIfInput, WhatIfView } from "../../client/index.ts";
import { noon, type FakeRoutes } from "../fakes.fixture.ts";

const minutesAgo = (minutes: number) => new Date(Date.parse(noon) - minutes * 60_000).toISOString();

function run(ended: number, waitMedianMs: number, cpuShare: number): WhatIfView["really"] {
  const queues = [
    { name: "night", tasks: 3_000, ended: minutesAgo(ended), waitMedianMs: 2 * waitMedianMs },
    { name: "film", tasks: 1_120, ended: minutesAgo(ended + 30), waitMedianMs: waitMedianMs / 2 },
  ];
  const lengthMs = (480 - ended) * 60_000;
  return { tasks: 4_120, ended: minutesAgo(ended), lengthMs, waitMedianMs, cpuShare, queues };
}

function answer({ workers = 0, queues }: WhatIfInput): WhatIfView {
  const text = queues
    ? "with weight 3 and at most 8 running in queue film"
    : "with 4 more workers like w1";
  return {
    since: minutesAgo(480),
    until: noon,
    really: run(39, 240_000, 0.97),
    replayed: run(36, 245_000, 0.97),
    changed: workers > 0 || queues ? { ...run(128, 12_000, 0.71), text } : null,
    refused:
      workers < 0
        ? "With 2 workers fewer (w3, w4), 40 tasks would fit on no worker: render needs 1 gpu."
        : null,
    assumed: ["This assumes that each task takes as long as it took, on any worker."],
  };
}

export const whatIfRoutes: FakeRoutes = {
  "POST /v1/what-if": ({ body }) => answer(JSON.parse(body) as WhatIfInput),
};
