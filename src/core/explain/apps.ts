// Sentences about named jobs whose task or version no worker has.

import { undoneName } from "../../protocol/apps/undos.ts";
import { messageOfJob } from "../../protocol/model/topics.ts";
import { age } from "../../text/format.ts";
import { isDeclared, isLive } from "../apps/app.ts";
import type { Job, State, Worker } from "../state.ts";
import { isOlderThanJob, pinText } from "../apps/ranks.ts";

/** Undefined unless the job is named, and no worker that is here has its name. */
export function unofferedText(state: State, job: Job, wall = state.wall): string | undefined {
  const text = absenceText(state, job, wall);
  if (text === undefined) return text;
  const topic = messageOfJob(job.callerId)?.topic ?? "";
  if (state.topics.get(topic)?.subscriptions.has(job.spec.task))
    return `${text} It gets a job for each message of ${topic}, until you run \`skein topic unsubscribe ${topic} ${job.spec.task}\`.`;
  if (!isRemovedUndo(state, job)) return text;
  return `${text} Deploy a version with an undo, which may be empty if nothing is left to reverse.`;
}

/** The task of a child that its parent waits for, and the command that explains the child. */
export function childText(state: State, child: Job): string {
  const isUnoffered = child.ended === "" && absenceText(state, child, state.wall) !== undefined;
  return `${child.spec.task}${isUnoffered ? ", which no worker offers" : ""}: skein why ${child.id}`;
}

function isRemovedUndo({ definitions }: State, { spec }: Job): boolean {
  const original = undoneName(spec.task);
  return original !== undefined && !definitions.get(original)?.task.undo;
}

function absenceText(state: State, { spec }: Job, wall: number): string | undefined {
  if (spec.code.kind !== "app") return undefined;
  const definition = state.definitions.get(spec.task);
  const none = `No worker offers \`${spec.task}\`.`;
  if (!definition) return `${none} No recent version of ${spec.code.app} defines it.`;
  const { app, version, isOffered } = definition;
  if (isLive(version)) return undefined;
  if (isDeclared(version))
    return `${none} The job waits for app ${app.name} to deploy a worker with this task.`;
  const since = age(Math.max(0, wall - version.leftWall));
  const had = `${none} Version ${version.name} of ${app.name} defined it until ${since} ago`;
  return isOffered ? `${had}, when its last worker left.` : `${had}, and ${app.current} does not.`;
}

/** Undefined unless the job runs on a version that is older than its steps. */
export function fallbackText(state: State, job: Job, worker: Worker): string | undefined {
  if (!isOlderThanJob(state, job, worker)) return undefined;
  return `The job ${pinText(state, job)}, but runs on the older version ${worker.info.app?.version}.`;
}
