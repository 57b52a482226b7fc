// The environment of a job: the layers that a worker prepares before it runs a task.

export type { JobEnvironment, Layer } from "../model.ts";

interface EnvironmentSummary {
  readonly layers: readonly { readonly name: string; readonly hash: string }[];
  readonly revision?: string | undefined;
}

/** "conda 3f9a01c2, python 77b0e4d1". A layer's folder on a worker begins with the same digits. */
export function environmentText({ layers, revision }: EnvironmentSummary): string {
  const names = layers.map(({ name, hash }) => `${name} ${hash.slice(0, 8)}`).join(", ");
  return revision === undefined ? names : `${names} (revision ${revision})`;
}
