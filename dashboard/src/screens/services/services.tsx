// The Services screen: each service's state, version, replicas and calls.

import { useNavigate } from "@tanstack/react-router";
import type { AnyItem } from "../../../../src/client/index.ts";
import { replicasText } from "../../../../src/display/service-text.ts";
import { count, latency, plural } from "../../../../src/text/format.ts";
import { useServices } from "../../api/services.ts";
import { useCli } from "../../ui/cli.tsx";
import { rate } from "../../ui/format.ts";
import { Command, Empty, Loading, LoadError } from "../../ui/parts.tsx";
import { ServiceLink } from "../../ui/service-link.tsx";
import { ServiceState } from "../../ui/states.tsx";
import { Table, type Column } from "../../ui/table.tsx";

type ServiceView = AnyItem<"services">;

const first = "skein serve ./web.ts --route /";

export function Services() {
  const services = useServices();
  const navigate = useNavigate();
  useCli([
    { does: "This list", command: "skein service list" },
    { does: "Live view", command: "skein watch" },
    { does: "Start a service, or deploy its next version", command: first },
  ]);
  if (services.error && !services.data)
    return <LoadError error={services.error} what="The services" />;
  if (!services.data) return <Loading what="services" />;
  const { items } = services.data;
  return (
    <div className="page full services">
      <div className="head-line">
        <h1>Services</h1>
        {items.length === 0 ? null : <span className="dim">{summary(items)}</span>}
      </div>
      {items.length === 0 ? (
        <Empty why="No services yet. A service handles calls until you remove it.">
          <p>A module that exports fetch(request), or tasks:</p>
          <Command text={first} />
          <p>A web server in any language that listens on $PORT:</p>
          <Command text="skein serve --name shop --route / --dir . -- npm start" />
        </Empty>
      ) : (
        <Table
          label="Services"
          columns={services.data.asOf ? historicalColumns : columns}
          rows={items}
          keyOf={({ name }) => name}
          onOpen={({ name }) =>
            void navigate({ to: "/services/$service", params: { service: name } })
          }
          total={items.length}
        />
      )}
    </div>
  );
}

function summary(services: readonly ServiceView[]): string {
  const ill = services.filter(({ state }) => state === "failed" || state === "short").length;
  const replicas = services.reduce((sum, one) => sum + one.replicas.ready, 0);
  const all = `${plural(services.length, "service")}, ${plural(replicas, "replica")} ready`;
  return ill === 0 ? all : `${all}, ${count(ill)} ${ill === 1 ? "needs" : "need"} attention`;
}

/** Each word gets a frame, because a route such as "/" would be lost among commas. */
export function Words({ words }: { readonly words: readonly string[] }) {
  return (
    <span className="labels" title={words.join("  ")}>
      {words.map((word) => (
        <bdi key={word} className="label" dir="auto">
          {word}
        </bdi>
      ))}
    </span>
  );
}

export function versionText({ current, next }: ServiceView): string {
  const running = [current, next].filter((number) => number !== null);
  return running.map((number) => `v${number}`).join(" → ") || "–";
}

const none = <span className="dim">–</span>;

const latencyColumn = (head: "p50" | "p99", from: number): Column<ServiceView> => ({
  id: head,
  from,
  head,
  width: "68px",
  end: true,
  cell: ({ calls }) => {
    const ms = calls?.[`${head}Ms`] ?? null;
    return ms === null ? none : latency(ms);
  },
});

const columns: readonly Column<ServiceView>[] = [
  {
    id: "state",
    head: "State",
    width: "96px",
    cell: ({ state }) => <ServiceState state={state} />,
  },
  {
    id: "name",
    head: "Service",
    width: "minmax(64px, 1fr)",
    cell: ({ name }) => <ServiceLink name={name} />,
  },
  { id: "version", from: 520, head: "Version", width: "88px", cell: versionText },
  { id: "replicas", head: "Replicas", width: "minmax(84px, 0.6fr)", cell: replicasText },
  {
    id: "routes",
    from: 820,
    head: "Routes",
    width: "minmax(120px, 2fr)",
    cell: ({ routes }) => (routes.length === 0 ? none : <Words words={routes} />),
  },
  {
    id: "functions",
    from: 1100,
    head: "Functions",
    width: "minmax(90px, 1fr)",
    cell: ({ functions }) => (functions.length === 0 ? none : <Words words={functions} />),
  },
  {
    id: "calls",
    head: "Calls",
    width: "60px",
    end: true,
    cell: ({ calls }) => (calls ? rate(calls.perSecond) : none),
  },
  latencyColumn("p50", 700),
  latencyColumn("p99", 620),
  {
    id: "failed",
    from: 440,
    head: "Failed",
    width: "64px",
    end: true,
    cell: ({ calls }) =>
      calls ? (
        <span className={calls.failedPerSecond > 0 ? "tone-bad" : "dim"}>
          {rate(calls.failedPerSecond)}
        </span>
      ) : (
        none
      ),
  },
];

/** Calls are not journaled. */
const historicalColumns = columns.filter(
  ({ id }) => !["calls", "p50", "p99", "failed"].includes(id),
);
