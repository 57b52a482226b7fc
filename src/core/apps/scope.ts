// Keeps the workers of an app's token to that app (D18): what they may register, and which jobs and tasks are theirs.

import { workerIdPrefix, type AppScope } from "../../protocol/access/app-scope.ts";
import type { JobSpec } from "../../protocol/model.ts";
import type { Manifest } from "../../protocol/model/apps.ts";
import { appOfOwner } from "../../protocol/model/cluster.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { mayHaveValue } from "../packing/scanned.ts";
import type { KeyClaim } from "../rates/pace-state.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { State } from "../state.ts";

/** The app of a named job. Any other job has none, even if its task has the same name. */
export function appOfJob({ code }: Pick<JobSpec, "code">): string | undefined {
  return code.kind === "app" ? code.app : undefined;
}

/** Whether a worker's report is trusted for an attempt that it is not known to have run. */
export function mayReportOn({ appToken, app }: WorkerInfo, spec: Pick<JobSpec, "code">): boolean {
  return appToken === undefined || appOfJob(spec) === app?.name;
}

/** A worker that registered with another kind of token keeps its id, even one with the app's prefix. */
export function isIdOfApp({ workers, workerNumbers }: State, { app }: AppScope, id: string) {
  const known = workers.get(workerNumbers.get(id) ?? 0)?.info;
  const isFree = !known || (known.appToken !== undefined && known.app?.name === app);
  return isFree && id.startsWith(workerIdPrefix(app));
}

/** Refuses a registration that exceeds the scope of its token, or intrudes on that of another. */
export function checkScope(
  state: State,
  info: WorkerInfo,
  manifest: Manifest | undefined,
): Refusal | undefined {
  if (info.appToken === undefined) return manifest && checkNames(state, manifest, false);
  const scope = state.tokens.get(info.appToken)?.scope;
  if (!scope || !isIdOfApp(state, scope, info.id)) {
    const hint = "Restart the worker.";
    return refuse("forbidden", `This token is not valid for worker ${info.id}.`, { hint });
  }
  if (!info.hosted || !manifest) {
    const message = `The token of app ${scope.app} can register only a worker inside that app's own process.`;
    return refuse("forbidden", message, { hint: "To add any other worker, run `skein invite`." });
  }
  if (manifest.app === scope.app) return checkNames(state, manifest, true);
  return refuse("forbidden", `This token is for app ${scope.app}, not for ${manifest.app}.`, {
    hint: `Create another with \`skein token create NAME --role app --app ${manifest.app}\`.`,
  });
}

/**
 * Named jobs follow their task's name (U5). So a name must not move to an app with a token, which would receive the
 * other's inputs, nor away from one, whose waiting jobs would then run the other's code.
 */
export function checkNames(
  state: State,
  manifest: Manifest,
  isScoped: boolean,
): Refusal | undefined {
  const withToken = appsWithToken(state);
  const isGuarded = (owner: string | undefined) =>
    owner !== undefined && owner !== manifest.app && (isScoped || withToken.has(owner));
  const undefinedNames = new Set<string>();
  for (const { name } of manifest.tasks) {
    const owner = state.definitions.get(name)?.app.name;
    if (owner === undefined) undefinedNames.add(name);
    if (!isGuarded(owner)) continue;
    return refuse("forbidden", `Task "${name}" belongs to app ${owner}.`, {
      hint: `Rename the task. If ${owner} no longer has it, release the name with \`skein app remove ${owner}\`.`,
    });
  }
  if (undefinedNames.size === 0 || withToken.size === 0) return undefined;
  // A subscription and a job can outlast the last version that has their task.
  for (const [topic, { subscriptions }] of state.topics) {
    for (const [name, { app }] of subscriptions) {
      if (!undefinedNames.has(name) || !isGuarded(app)) continue;
      return refuse("forbidden", `Task "${name}" still subscribes to a topic for app ${app}.`, {
        hint: `Rename the task, or run \`skein topic unsubscribe ${topic} ${name}\`.`,
      });
    }
  }
  for (const { kind, ended } of state.jobs.scan()) {
    const { spec } = kind;
    const owner = appOfJob(spec);
    if (ended !== "" || !undefinedNames.has(spec.task) || !isGuarded(owner)) continue;
    return refuse("forbidden", `Task "${spec.task}" still has unfinished jobs of app ${owner}.`, {
      hint: `Rename the task, or run \`skein job cancel --filter 'app:${owner} task:${spec.task}'\`.`,
    });
  }
  return undefined;
}

function appsWithToken({ tokens }: State): Set<string> {
  return new Set([...tokens.values()].flatMap(({ scope }) => scope?.app ?? []));
}

/** A job can change the limit and rate of its concurrency key. An app must not do that to the jobs of others. */
export function checkKeyChange(state: State, { by, concurrency }: JobSpec): Refusal | undefined {
  const app = appOfOwner(by);
  const use = concurrency && state.concurrency.get(concurrency.key);
  if (app === undefined || !concurrency || !use) return undefined;
  const { key, limit, rate } = concurrency;
  const before = state.keyPaces.get(key)?.rate;
  const keepsRate = !rate || (rate.count === before?.count && rate.perMs === before.perMs);
  if ((limit === use.limit && keepsRate) || !appsWithToken(state).has(app)) return undefined;
  const isOwn = ({ task }: KeyClaim) => state.definitions.get(task)?.app.name === app;
  if (use.claims?.every(isOwn)) return undefined;
  const mayHaveKey = mayHaveValue(key);
  for (const job of state.jobs.scan()) {
    if (job.ended !== "" || appOfJob(job.kind.spec) === app) continue;
    if (!mayHaveKey(job) || job.spec.concurrency?.key !== key) continue;
    const message = `Jobs outside app ${app} use the concurrency key ${JSON.stringify(key)} with another limit or rate.`;
    return refuse("forbidden", message, {
      hint: `Keys are shared by the entire cluster. Use another key, or the same limit (${use.limit}) and no rate.`,
    });
  }
  return undefined;
}

/** Refuses a new job of an app, such as a run of its schedule or a retry, unless its task is still that app's. */
export function checkOwnTask(
  { definitions }: State,
  app: string | undefined,
  spec: Pick<JobSpec, "task" | "code">,
): Refusal | undefined {
  if (app === undefined) return undefined;
  if (appOfJob(spec) === app && definitions.get(spec.task)?.app.name === app) return undefined;
  return refuse("forbidden", `Task "${spec.task}" no longer belongs to app ${app}.`);
}
