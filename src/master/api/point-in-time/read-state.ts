// Answers a read with `at`, in the point-in-time process. Each route uses the part of its handler that takes only
// the state and the time, so the response cannot contain any current value (X5).

import { SkeinError } from "../../../protocol/errors.ts";
import type { MomentRoute } from "../../../protocol/point-in-time/as-of.ts";
import type { StateView } from "../../../protocol/point-in-time/historical-views.ts";
import type { HistoricalState, HistoricalStates } from "../../point-in-time/historical-states.ts";
import type { PointInTimeAnswer, PointInTimeRead } from "../../point-in-time/questions.ts";
import { queueDetail, queuesPage } from "../cluster/queues.ts";
import { recordedWorker, workerDetail, workersPage } from "../cluster/workers.ts";
import { wholeJobView } from "../jobs/view.ts";
import { schedulesPage, selectPage, wholeScheduleView, withStop } from "../schedules/get.ts";
import { foundTasksThen, taskThen, tasksThen, whyThen } from "./historical-tasks.ts";
import { jobsThen, jobThen, NotInState } from "./historical-jobs.ts";
import { serviceThen, servicesThen, serviceWhyThen } from "./historical-services.ts";
import { statusThen } from "./historical-status.ts";

type Readers = {
  readonly [Name in MomentRoute]: (
    historical: HistoricalState,
    read: PointInTimeRead<Name>,
  ) => StateView<Name> | Promise<StateView<Name>>;
};

const readers: Readers = {
  status: ({ state, time }) => statusThen(state, time),
  jobs: ({ state, wall }, { query }) => jobsThen(state, query, wall),
  job: ({ state }, { params }) => wholeJobView(state, jobThen(state, params.job)),
  tasks: ({ state, wall }, { params, query }) =>
    tasksThen(state, jobThen(state, params.job), query, wall),
  findTasks: ({ state, wall }, { query }) => foundTasksThen(state, query, wall),
  task: ({ state }, { params }) => taskThen(state, jobThen(state, params.job), params.task),
  why: ({ state, time }, { params }) =>
    whyThen(state, jobThen(state, params.job), params.task, time),
  workers: ({ state, wall }, { query }) =>
    workersPage(state, query, wall, (one) => recordedWorker(state, one)),
  worker: ({ state }, { params }) =>
    workerDetail(state, params.worker, (one) => recordedWorker(state, one)),
  queues: ({ state, wall }, { query }) => queuesPage(state, query, wall),
  queue: ({ state, time }, { params }) => queueDetail(state, params.queue, time),
  services: ({ state }) => servicesThen(state),
  service: ({ state, time }, { params }) => serviceThen(state, params.service, time),
  serviceWhy: ({ state, time }, { params }) => serviceWhyThen(state, params.service, time),
  schedules: ({ state, wall }, { query }) => schedulesPage(selectPage(state, query, wall), wall),
  schedule: ({ state, wall }, { params }) =>
    wholeScheduleView(params.schedule, withStop(state, params.schedule, wall), wall),
};

export async function readHistoricalState<Name extends MomentRoute>(
  states: Pick<HistoricalStates, "at">,
  read: PointInTimeRead<Name>,
): Promise<PointInTimeAnswer> {
  const historical = await states.at(read.when);
  const { asOf, state } = historical;
  try {
    return { asOf, view: await readers[read.route](historical, read) };
  } catch (error) {
    if (error instanceof NotInState) {
      return { asOf, missing: { ref: error.ref, nextJob: state.nextJob } };
    }
    if (!(error instanceof SkeinError) || error.kind.status !== 404) throw error;
    // An error such as "There is no worker w3" must not be mistaken for a statement about the present.
    throw new SkeinError(error.code, `As of ${asOf.time}: ${error.message}`, { hint: error.hint });
  }
}
