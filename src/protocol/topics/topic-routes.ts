// The routes that list and remove subscriptions. A message is published as a member of an enqueue.

import { z } from "zod";
import { may } from "../access/may.ts";
import { name } from "../fields.ts";
import { lazyObject } from "../lazy-object.ts";
import type { RouteSpecs } from "../route.ts";

const subscriptionSchema = lazyObject(() => ({
  topic: z.string(),
  task: z.string(),
  app: z.string(),
  /**
   * Each gets a job per message. With "absent", no worker has the task, so its jobs wait. With "undeclared", the
   * workers have the task, but without `subscribe` for this topic.
   */
  state: z.enum(["active", "absent", "undeclared"]),
  /** When it began. */
  since: z.string(),
  /** The number of the task's unfinished jobs. */
  unfinished: z.int(),
}));
/** A task's subscription to a topic. */
export type SubscriptionView = z.infer<typeof subscriptionSchema>;

export const topicRoutes = {
  subscriptions: {
    may: may.viewOwn,
    only: "An app sees only its own subscriptions.",
    summary: "The subscriptions of tasks to topics, sorted by topic and task",
    answer: z.object({ items: z.array(subscriptionSchema) }),
  },
  unsubscribe: {
    may: [...may.operate, "app"],
    only: "An app may end only its own subscriptions.",
    summary: "End a subscription that no running worker declares; its existing jobs are kept",
    params: z.object({ topic: name, task: name }),
    answer: z.object({ topic: z.string(), task: z.string() }),
  },
} as const satisfies Partial<RouteSpecs>;
