// The metrics of services and their calls. They are read at scrape time, so a removed service leaves none behind.

import { replicasOf } from "../../../core/services/replicas.ts";
import { replicaStates } from "../../../protocol/model.ts";
import { callBucketsMs, callOutcomes } from "../../../protocol/services/calls.ts";
import type { GaugeSample, Registry } from "../../health/metrics/registry.ts";
import type { Master } from "../../wiring/parts.ts";
import { isSilent } from "../../controllers/services/gateways.ts";

type Sources = Pick<Master, "loop" | "services">;

const byLeader = "Reported by the leader, from the start of its term.";
const leaderOnly = "Not reported by a standby.";
const sameOnAll = "Identical on all up-to-date masters; aggregate with max.";

export function addServiceMetrics(registry: Registry, master: Sources): void {
  addCalls(registry, master);
  const services = () => master.loop.peek((state) => [...state.services.values()]);
  registry.gauge(
    {
      name: "skein_replicas",
      help: `Replicas, by service and state. ${sameOnAll}`,
      labels: ["service", "state"],
    },
    () =>
      services().flatMap((service) => {
        const all = master.loop.peek((state) => replicasOf(state, service));
        return replicaStates.map((state): GaugeSample => {
          return [all.filter((one) => one.state === state).length, service.record.name, state];
        });
      }),
  );
  registry.gauge(
    {
      name: "skein_replicas_wanted",
      help: `Desired replicas for each service. ${sameOnAll}`,
      labels: ["service"],
    },
    () =>
      services().map(({ record: { name, replicas, removed } }) => [
        removed ? 0 : replicas.wanted,
        name,
      ]),
  );
  registry.gauge(
    { name: "skein_gateways", help: `Gateways that are accepting calls. ${leaderOnly}` },
    () => {
      const gateways = master.services.term?.gateways();
      return gateways ? [[gateways.filter((one) => !isSilent(one)).length]] : [];
    },
  );
}

function addCalls(registry: Registry, master: Sources): void {
  const totals = () => master.services.term?.traffic.totals() ?? [];
  registry.totals(
    {
      name: "skein_calls_total",
      help: `Completed calls: ok, error (a 5xx from the service), full, down, broken, timeout, or gone (the client disconnected). ${byLeader}`,
      labels: ["service", "outcome"],
    },
    () =>
      totals().flatMap(([service, { outcomes }]) =>
        callOutcomes.map((outcome): GaugeSample => [outcomes[outcome] ?? 0, service, outcome]),
      ),
  );
  registry.histograms(
    {
      name: "skein_call_seconds",
      help: `Time until the response to a call begins, measured by the gateways. ${byLeader}`,
      labels: ["service"],
    },
    callBucketsMs.map((ms) => ms / 1_000),
    () =>
      totals().map(([service, { buckets, sumMs }]) => {
        return { labels: [service], counts: buckets, sum: sumMs / 1_000 };
      }),
  );
  registry.gauge(
    {
      name: "skein_calls_waiting",
      help: `Calls queued in a gateway for a replica. ${leaderOnly}`,
      labels: ["service"],
    },
    () => totals().map(([service]) => [master.services.loadOf(service).waiting, service]),
  );
}
