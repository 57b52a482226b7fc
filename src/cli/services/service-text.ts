// Renders services, their versions and their replicas for the terminal.

import type { AnyItem, AnyView } from "../../client/index.ts";
import type { ServiceVersionView } from "../../protocol/services/service-views.ts";
import { newestVersion, replicaLabel } from "../../display/service-text.ts";
import { exposureText, replicasText } from "../../display/service-text.ts";
import type { Cli } from "../invocation/cli.ts";
import { ago, amount, between, count, duration, labelText, latency } from "../../text/format.ts";
import { fieldList, state, table } from "../text/render.ts";
import type { Style } from "../text/style.ts";
import { linesOf } from "../text/wrap.ts";

type ServiceItem = AnyItem<"services">;
type Replica = AnyView<"service">["replicaList"][number];

export function serviceTable(services: readonly ServiceItem[], style: Style): string {
  const right = { align: "right", spare: true } as const;
  return table<ServiceItem>(
    [
      { title: "SERVICE", cell: ({ name }) => name, shrinks: true },
      { title: "STATE", cell: (one) => state(one.state, style) },
      { title: "VERSION", cell: (one) => versionText(one, style) },
      { title: "REPLICAS", cell: replicasText },
      { title: "CALLS/S", cell: ({ calls }) => rate(calls?.perSecond), align: "right" },
      { title: "P50", cell: ({ calls }) => latencyText(calls?.p50Ms), ...right },
      { title: "P99", cell: ({ calls }) => latencyText(calls?.p99Ms), ...right },
      { title: "FAILED/S", cell: ({ calls }) => rate(calls?.failedPerSecond), ...right },
    ],
    services,
    style,
  );
}

export function servicePage(service: AnyView<"service">, cli: Cli): string {
  const { calls, versions, replicaList } = service;
  const shown = newestVersion(service);
  const load = calls && [
    `${rate(calls.perSecond)} per second, ${rate(calls.failedPerSecond)} of them failed`,
    ...(calls.p50Ms === null
      ? []
      : [`p50 ${latencyText(calls.p50Ms)}, p99 ${latencyText(calls.p99Ms)}`]),
    `${count(calls.running)} running, ${count(calls.waiting)} waiting`,
    ...(calls.sockets === 0 ? [] : [`WebSockets: ${count(calls.sockets)}`]),
  ];
  const fields = fieldList(
    [
      ["state", state(service.state, cli.out)],
      ["version", versionText(service, cli.out)],
      ["replicas", replicasText(service)],
      ["routes", service.routes.join("  ") || "none, so only the cluster's clients can call it"],
      ["functions", service.functions.join(", ")],
      ["calls", load?.join("; ")],
      ["env", shown?.env.join(", ")],
      ["needs", shown && needsText(shown)],
      ["settings", shown && settingsText(shown)],
      ["owner", service.by],
    ],
    cli.out,
  );
  const exposure = exposureText(service);
  return [
    linesOf(service.verdict, cli.out),
    exposure === undefined ? "" : linesOf(`${cli.out.symbols.warn} ${exposure}`, cli.out),
    fields,
    versionTable(versions, cli),
    replicaTable(replicaList, cli),
  ]
    .filter((part) => part !== "")
    .join("\n");
}

function versionTable(versions: readonly ServiceVersionView[], cli: Cli): string {
  const code = ({ command, bundle }: ServiceVersionView) =>
    command ?? `module ${bundle?.slice(0, 8)}`;
  return table<ServiceVersionView>(
    [
      { title: "VERSION", cell: ({ number }) => `v${number}` },
      { title: "STATE", cell: (one) => state(one.state, cli.out) },
      { title: "DEPLOYED", cell: ({ created }) => ago(created, cli.now()) },
      { title: "BY", cell: ({ by }) => by, shrinks: true },
      {
        title: "CODE",
        cell: (one) => [code(one), one.failure ?? []].flat().join(": "),
        prose: true,
      },
    ],
    versions,
    cli.out,
  );
}

/** Returns "" if there are none. */
export function replicaTable(replicas: readonly Replica[], cli: Cli): string {
  if (replicas.length === 0) return "";
  const location = ({ worker, zone }: Replica) => (worker ?? "-") + (zone ? ` (${zone})` : "");
  const ends = { title: "LAST EXIT", cell: (one: Replica) => one.lastEnd ?? "", prose: true };
  return table<Replica>(
    [
      { title: "REPLICA", cell: ({ version, task }) => replicaLabel(version, task) },
      { title: "STATE", cell: (one) => state(one.state, cli.out) },
      { title: "FOR", cell: ({ since }) => between(since, null, cli.now()), align: "right" },
      { title: "WORKER", cell: location, shrinks: true },
      {
        title: "IN FLIGHT",
        cell: ({ calls = null }) => (calls === null ? "-" : count(calls)),
        align: "right",
      },
      ...(replicas.some(({ lastEnd }) => lastEnd) ? [ends] : []),
    ],
    replicas,
    cli.out,
  );
}

function versionText({ current, next }: ServiceItem, style: Style): string {
  const running = [current, next].filter((number) => number !== null);
  return running.map((number) => `v${number}`).join(` ${style.symbols.arrow} `) || "-";
}

function needsText({ needs: { amounts, required, preferred } }: ServiceVersionView): string {
  const labels = (verb: string, all: Record<string, string>) =>
    Object.keys(all).length === 0 ? [] : [`${verb} ${labelText(all)}`];
  return [
    ...Object.entries(amounts).map(([name, n]) => `${name} ${amount(name, n)}`),
    ...labels("requires", required),
    ...labels("prefers", preferred),
  ].join(", ");
}

function settingsText(version: ServiceVersionView): string {
  return [
    `concurrency ${count(version.concurrency)}`,
    `timeout ${duration(version.timeoutMs)}`,
    `start ${duration(version.startMs)}`,
    `drain ${duration(version.drainMs)}`,
    ...(version.health === "" ? [] : [`health ${version.health}`]),
    ...(version.layers ? [`environment ${version.layers.join(" + ")}`] : []),
    ...(version.stopFirst ? ["stop first"] : []),
  ].join(", ");
}

function rate(perSecond: number | undefined): string {
  if (perSecond === undefined) return "-";
  return perSecond > 0 && perSecond < 9.95 ? perSecond.toFixed(1) : count(Math.round(perSecond));
}

function latencyText(ms: number | null | undefined): string {
  return ms === null || ms === undefined ? "-" : latency(ms);
}
