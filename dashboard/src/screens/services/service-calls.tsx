// A service's calls, failures, latency and replicas over time.

import type { AnyView } from "../../../../src/client/index.ts";
import { age, count, latency, plural } from "../../../../src/text/format.ts";
import { percent, rate } from "../../ui/format.ts";
import { Spark } from "../../ui/spark.tsx";

type Point = NonNullable<AnyView<"service">["series"]>[number];

const stepMs = 5_000;
/** The first few points of a new service are not stretched over the whole width. */
const pointsMin = 13;

export function Calls({ service }: { readonly service: AnyView<"service"> }) {
  const { calls, series = [], replicas } = service;
  if (!calls) {
    return <p className="dim">Only the leader counts calls, and this page cannot reach it now.</p>;
  }
  const { perSecond, failedPerSecond, p50Ms, p99Ms, running, waiting, sockets } = calls;
  const empty = Array.from({ length: Math.max(0, pointsMin - series.length) }, () => null);
  const pointsOf = (pick: (point: Point) => number | null) => [...empty, ...series.map(pick)];
  const spanMs = (empty.length + series.length - 1) * stepMs;
  const time = { stepMs, from: (series.at(-1)?.wall ?? 0) - spanMs };
  return (
    <div className="service-calls">
      <div className="sparks">
        <Spark
          {...time}
          title="Calls"
          value={rate(perSecond)}
          points={pointsOf((point) => point.perSecond)}
          tone="ok"
          format={rate}
        />
        <Spark
          {...time}
          title="Failed calls"
          value={rate(failedPerSecond)}
          {...(failedPerSecond > 0 && { note: percent(failedPerSecond / perSecond) })}
          points={pointsOf((point) => point.failedPerSecond)}
          tone="bad"
          format={rate}
          max={1}
        />
        <Spark
          {...time}
          title="Latency, p99"
          value={p99Ms === null ? "–" : latency(p99Ms)}
          {...(p50Ms !== null && { note: `p50 ${latency(p50Ms)}` })}
          points={pointsOf((point) => point.p99Ms)}
          tone="run"
          format={latency}
        />
        <Spark
          {...time}
          title="Ready replicas"
          value={count(replicas.ready)}
          note={`${count(replicas.wanted)} wanted`}
          points={pointsOf((point) => point.replicas)}
          tone="idle"
          format={count}
          max={replicas.max}
        />
      </div>
      <p className="note">
        Now {plural(running, "call")} in flight, {count(waiting)} waiting
        {sockets > 0 ? `, ${plural(sockets, "WebSocket")}` : ""}. The charts show the last{" "}
        {age(spanMs)}.
      </p>
    </div>
  );
}
