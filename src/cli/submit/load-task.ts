// Loads the task that an argument names.

import { existsSync } from "node:fs";
import { loadTasks } from "../../sdk/bundling/load-tasks.ts";
import type { Task } from "../../sdk/task.ts";
import { usageError } from "../text/errors.ts";
import { plural } from "../../text/format.ts";

/** Loads the export that "file.ts#name" names, or the only task of "file.ts". */
export async function loadTask(text: string): Promise<Task<unknown, unknown>> {
  const at = text.lastIndexOf("#");
  const [file, name] = at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
  if (!existsSync(file)) {
    throw usageError(`There is no file ${file}.`, "Specify the module that defines the task.");
  }
  const tasks = await loadTasks(file);
  if (name === undefined && tasks.size > 1) {
    const names = [...tasks.keys()];
    throw usageError(
      `${file} exports ${plural(tasks.size, "task")}: ${names.join(", ")}.`,
      `Choose one: ${file}#${names[0]}`,
    );
  }
  const task = name === undefined ? [...tasks.values()][0] : tasks.get(name);
  if (task) return task;
  const names = [...tasks.keys()].join(", ");
  throw usageError(`${file} exports no task "${name}".`, `It exports ${names}.`);
}
