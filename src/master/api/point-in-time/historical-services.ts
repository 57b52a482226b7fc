// Services at a point in time. Calls are counted by gateways and never journaled, so these views have none.

import { explainService } from "../../../core/services/explain.ts";
import { replicasOf } from "../../../core/services/replicas.ts";
import { rollbackTarget, serviceState } from "../../../core/services/status.ts";
import type { State } from "../../../core/state.ts";
import type { StateView } from "../../../protocol/point-in-time/historical-views.ts";
import { findService, servicesByName } from "../services/get.ts";
import { recordedReplica, recordedService, versionViews } from "../services/view.ts";

export function servicesThen(state: State): StateView<"services"> {
  return { items: servicesByName(state).map((service) => recordedService(state, service)) };
}

export function serviceThen(state: State, name: string, time: number): StateView<"service"> {
  const service = findService(state, name);
  return {
    ...recordedService(state, service),
    versions: versionViews(state, service),
    replicaList: replicasOf(state, service).map((replica) => recordedReplica(state, replica)),
    rollbackTo: rollbackTarget(service),
    verdict: explainService(state, service, time).verdict,
  };
}

export function serviceWhyThen(state: State, name: string, time: number): StateView<"serviceWhy"> {
  const service = findService(state, name);
  const { verdict, reasons, change } = explainService(state, service, time);
  const word = serviceState(state, service);
  return { service: name, state: word, verdict, reasons: [...reasons], change: [...change] };
}
