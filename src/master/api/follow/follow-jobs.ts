// GET /v1/jobs:follow: the states and progress of a tenant's jobs. This file decides whose jobs a reader may get.

import { SkeinError } from "../../../protocol/errors.ts";
import { serveEvents } from "../http/event-stream.ts";
import type { answered, ApiContext, Call } from "../http/handler.ts";
import { parseCursor } from "./follow-cursor.ts";
import { Follower } from "./follower.ts";

export async function handleFollowJobs(
  context: ApiContext,
  call: Call<"followJobs">,
): Promise<typeof answered> {
  const { tenant, sinceMs, cursor = "" } = call.query;
  await context.reads.ready({ strong: true });
  // Check the archive first. Once the response has begun, a reader could not distinguish a broken archive from a dropped
  // connection.
  await context.master.archive.jobRows([]);
  // A browser cannot correct its cursor, and a `reset` gives any reader the true list.
  const after = parseCursor(String(call.request.headers["last-event-id"] || cursor));
  const wanted = { tenant, app: appOf(context, call), sinceMs, after };
  return serveEvents(context, call.reply, async (body) => {
    using follower = new Follower(context, wanted, body);
    await follower.send();
  });
}

/** Two apps may use one name for different customers. @throws SkeinError `forbidden`, `invalid` */
function appOf({ master }: ApiContext, { query, bearer: { scope } }: Call<"followJobs">) {
  const { app = scope?.app } = query;
  if (scope && app !== scope.app) {
    throw new SkeinError("forbidden", `A token of app ${scope.app} cannot follow app ${app}.`, {
      hint: "Omit the option app.",
    });
  }
  const apps = master.loop.peek((state) => [...state.apps.keys()]);
  if (app !== undefined || apps.length <= 1) return app;
  throw new SkeinError(
    "invalid",
    "The cluster has several apps, whose tenants may have equal names.",
    {
      hint: `Pass the option app, such as { app: ${JSON.stringify(apps[0])} }, or use the app's own token.`,
    },
  );
}
