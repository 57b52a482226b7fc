// The environment of a job: the layers that a worker prepares before it runs a task.

export type { JobEnvironment, Layer } from "../model.ts";
