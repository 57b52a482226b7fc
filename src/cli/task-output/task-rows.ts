// Reads the inputs, workers and times of a job's ended tasks for `--tag` and `--joblog`, a page at a time.

import type { Client, TaskView } from "../../client/index.ts";
import { isEndState } from "../../protocol/model.ts";
import { previewCharsMax } from "../../display/summary-text.ts";
import type { TaskAddress } from "./follow-task.ts";

export interface TaskRow extends TaskView {
  readonly inputJson: string;
}

const pageTasksMax = 1_000;

export class TaskRows {
  readonly #client: Client;
  readonly #job: string;
  #page = new Map<number, TaskView>();

  constructor(client: Client, job: string) {
    this.#client = client;
    this.#job = job;
  }

  /** Call this in task order. At most `wanted` tasks, including this one, are worth reading now. */
  async get(task: number, wanted: number, signal: AbortSignal): Promise<TaskRow> {
    if (!this.#page.has(task)) {
      const query = { from: task, limit: Math.min(pageTasksMax, wanted), inputs: "true" as const };
      const { items } = await this.#client.tasks(this.#job, query, { signal });
      const ended = items.filter((item) => item.task === task || isEndState(item.state));
      this.#page = new Map(ended.map((item) => [item.task, item]));
    }
    const listed = this.#page.get(task);
    const inputJson = listed?.inputJson ?? wholeJson(listed?.inputText);
    if (listed && inputJson !== undefined) return { ...listed, inputJson };
    // A page has limited room for inputs.
    const view = await this.#client.task(this.#job, task, { signal });
    return { ...view, ...listed, inputJson: JSON.stringify(view.input ?? null) };
  }
}

/** Returns the beginning of an input if nothing follows it. */
function wholeJson(start: string | undefined): string | undefined {
  return start !== undefined && start.length < previewCharsMax - 1 ? start : undefined;
}

/** Fetches a task's label for a message. The label is optional, so the message is printed even if this fails. */
export async function fetchLabel(
  client: Client,
  { job, task }: TaskAddress,
  signal: AbortSignal,
): Promise<string | undefined> {
  const page = await client.tasks(job, { from: task, limit: 1 }, { signal }).catch(() => undefined);
  return page?.items.find((one) => one.task === task)?.inputLabel;
}
