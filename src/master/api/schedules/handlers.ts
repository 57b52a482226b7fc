// Maps the routes of schedules to their handlers.

import { handlePauseSchedule, handleRemoveSchedule } from "./change.ts";
import { handleRunSchedule, handleSetSchedule } from "./change.ts";
import { handleSchedule, handleSchedules } from "./get.ts";

export const scheduleHandlers = {
  schedules: handleSchedules,
  schedule: handleSchedule,
  setSchedule: handleSetSchedule,
  pauseSchedule: handlePauseSchedule,
  removeSchedule: handleRemoveSchedule,
  runSchedule: handleRunSchedule,
};
