// The test saves the recipe's instrumentation.js under another name, because only one of its servers hosts a worker.
import { register as registerWorker } from "./recipe.js";

export async function register() {
  if (process.env.HOSTS_WORKER) await registerWorker();
}
