// The Workers screen: each worker's state, resources and load.

import { Link, useNavigate } from "@tanstack/react-router";
import type { AnyItem } from "../../../../src/client/index.ts";
import { countPermits } from "../../../../src/protocol/apps/permits.ts";
import { measuredText } from "../../../../src/display/use-text.ts";
import { loadText, tasksRunning } from "../../../../src/display/worker-text.ts";
import { amount, count, plural } from "../../../../src/text/format.ts";
import { useIsHistorical } from "../../api/point-in-time.ts";
import { useWorkers } from "../../api/queries.ts";
import { AddMachine } from "../../ui/add-machine.tsx";
import { useCli } from "../../ui/cli.tsx";
import { percent } from "../../ui/format.ts";
import { Command, Empty, Labels, Loading, Name, LoadError } from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";
import { Table, type Column } from "../../ui/table.tsx";
import { HeatMap, tilesOf } from "./heat-map.tsx";

type WorkerView = AnyItem<"workers">;

export function Workers() {
  const workers = useWorkers();
  const navigate = useNavigate();
  const isHistorical = useIsHistorical();
  useCli([
    { does: "This list", command: "skein worker list" },
    { does: "Drain one", command: "skein worker drain ID" },
    { does: "Add one on this machine", command: "skein worker" },
  ]);
  if (workers.error && !workers.data) return <LoadError error={workers.error} what="The workers" />;
  if (!workers.data) return <Loading what="workers" />;
  const items = workers.data.items.toSorted(
    (a, b) => Number(gone(a)) - Number(gone(b)) || (a.id < b.id ? -1 : 1),
  );
  const here = items.filter((one) => !gone(one));
  return (
    <div className="page full">
      <div className="head-line">
        <h1>Workers</h1>
        <span className="dim">{summary(here)}</span>
      </div>
      <AddMachine />
      {items.length === 0 ? (
        <Empty why="No worker has joined, so nothing can run. Start one:">
          <Command text="skein worker" />
        </Empty>
      ) : (
        <>
          <HeatMap workers={tilesOf(items)} />
          <Table
            label="Workers"
            columns={columnsFor(items, isHistorical)}
            rows={items}
            keyOf={({ id, incarnation }) => `${id} ${incarnation}`}
            onOpen={({ id }) => void navigate({ to: "/workers/$worker", params: { worker: id } })}
            total={workers.data.total}
          />
        </>
      )}
    </div>
  );
}

const gone = ({ state }: WorkerView): boolean => state === "gone";

function summary(workers: readonly WorkerView[]): string {
  if (workers.length === 0) return "none is running";
  const ill = workers.filter(({ state }) => state !== "active").length;
  const words = ill === 0 ? "all active" : `${count(ill)} not active`;
  return `${plural(workers.length, "worker")}, ${words}, ${loadText(...workers)}`;
}

export function Meter({
  used,
  total,
  name,
}: {
  readonly used: number;
  readonly total: number;
  readonly name: string;
}) {
  const share = total === 0 ? 0 : Math.min(1, used / total);
  const text = `${amount(name, used)} of ${amount(name, total)}`;
  return (
    <span className="meter" role="img" aria-label={`${name}: ${text} reserved`} title={text}>
      <span style={{ width: `${share * 100}%` }} />
      <i>{percent(share)}</i>
    </span>
  );
}

const columns: readonly Column<WorkerView>[] = [
  { id: "state", head: "State", width: "104px", cell: ({ state }) => <State state={state} /> },
  {
    id: "id",
    head: "Worker",
    width: "minmax(80px, 1.4fr)",
    cell: ({ id }) => (
      <Link to="/workers/$worker" params={{ worker: id }}>
        <Name text={id} />
      </Link>
    ),
  },
  {
    id: "cpu",
    from: 460,
    head: "CPU reserved",
    width: "minmax(100px, 1fr)",
    cell: ({ used, amounts, places }) =>
      places ? (
        <span className="dim">–</span>
      ) : (
        <Meter name="cpu" used={used["cpu"] ?? 0} total={amounts["cpu"] ?? 0} />
      ),
  },
  {
    id: "memory",
    from: 690,
    head: "Memory reserved",
    width: "minmax(130px, 1fr)",
    cell: ({ used, amounts }) =>
      amounts["memory"] === undefined ? (
        <span className="dim">–</span>
      ) : (
        <Meter name="memory" used={used["memory"] ?? 0} total={amounts["memory"]} />
      ),
  },
  {
    id: "used",
    from: 830,
    head: "Used",
    width: "130px",
    cell: ({ measured, places }) => (places ? null : measuredText(measured)),
  },
  {
    id: "places",
    from: 460,
    head: "Concurrency",
    width: "90px",
    end: true,
    cell: ({ places }) => {
      const sum = places && countPermits(places);
      return sum ? `${count(sum.used)} of ${count(sum.total)}` : null;
    },
  },
  {
    id: "running",
    head: "Running",
    width: "70px",
    end: true,
    cell: (worker) => count(tasksRunning(worker)),
  },
  {
    id: "replicas",
    from: 520,
    head: "Replicas",
    width: "70px",
    end: true,
    cell: ({ replicas = 0 }) => count(replicas),
  },
  {
    id: "failed",
    from: 560,
    head: "Failed",
    width: "84px",
    end: true,
    cell: ({ lastHour: { ended = 0, failed = 0 } = {}, fault = null }) =>
      failed === 0 ? null : (
        <span
          className={fault === null ? "dim" : "tone-bad"}
          title={fault ?? `${count(failed)} of ${count(ended)} attempts in the last hour`}
        >
          {count(failed)} of {count(ended)}
        </span>
      ),
  },
  {
    id: "ahead",
    from: 1170,
    head: "Sent ahead",
    width: "84px",
    end: true,
    cell: ({ ahead }) => count(ahead),
  },
  {
    id: "host",
    from: 920,
    head: "Host",
    width: "minmax(80px, 1fr)",
    cell: ({ hostname }) => <Name text={hostname} />,
  },
  {
    id: "pool",
    from: 1000,
    head: "Pool",
    width: "80px",
    cell: ({ pool, places }) => (places ? null : <Name text={pool} />),
  },
  {
    id: "labels",
    from: 1070,
    head: "Labels",
    width: "minmax(60px, 1fr)",
    cell: ({ labels }) => <Labels labels={labels} />,
  },
  { id: "version", from: 1260, head: "Version", width: "72px", cell: ({ version }) => version },
];

function columnsFor(workers: readonly WorkerView[], isHistorical: boolean): Column<WorkerView>[] {
  const hidden = [
    // Only a running master knows the use, and the failures of the last hour.
    isHistorical ? ["failed", "used"] : [],
    workers.some(({ replicas }) => replicas) ? [] : ["replicas"],
    workers.some(({ places }) => places) ? [] : ["places"],
    workers.some(({ places }) => !places) ? [] : ["cpu", "memory", "used", "ahead", "pool"],
  ].flat();
  return columns.filter(({ id }) => !hidden.includes(id));
}
