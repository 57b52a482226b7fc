// The requests about schedules, with their answers.

import { unreachable } from "../invariants.ts";
import type { Turn } from "../turn.ts";
import { pauseSchedule, removeSchedule, setSchedule, type Changed } from "./change.ts";
import type { PauseScheduleRequest, RemoveScheduleRequest, SetScheduleRequest } from "./change.ts";
import {
  fire,
  runSchedule,
  type Fired,
  type FireRequest,
  type RunScheduleRequest,
} from "./fire.ts";

export type ScheduleCommand =
  | SetScheduleRequest
  | PauseScheduleRequest
  | RemoveScheduleRequest
  | RunScheduleRequest
  | FireRequest;

export interface ScheduleAnswers {
  readonly setSchedule: Changed;
  readonly pauseSchedule: Changed;
  readonly removeSchedule: Changed;
  readonly runSchedule: ReturnType<typeof runSchedule>;
  readonly fire: Fired;
}

export function decideSchedule(
  turn: Turn,
  request: ScheduleCommand,
): ScheduleAnswers[ScheduleCommand["kind"]] {
  switch (request.kind) {
    case "setSchedule":
      return setSchedule(turn, request);
    case "pauseSchedule":
      return pauseSchedule(turn, request);
    case "removeSchedule":
      return removeSchedule(turn, request);
    case "runSchedule":
      return runSchedule(turn, request);
    case "fire":
      return fire(turn, request);
    default:
      return unreachable(request);
  }
}
