// A master of 0.11.0 refuses a manifest with an unknown field. So a registration lists the tasks that have an input
// schema beside its manifest, and the master puts them back.

import type { Manifest, ManifestTask } from "../model/apps.ts";

export function withoutSchemas(tasks: readonly ManifestTask[]): ManifestTask[] {
  return tasks.map(({ hasSchema: _listedApart, ...task }) => task);
}

/** The fields of a registration. */
export function registeredApp(manifest: Manifest) {
  const schemas = manifest.tasks.filter(({ hasSchema }) => hasSchema).map(({ name }) => name);
  if (schemas.length === 0) return { manifest };
  return { manifest: { ...manifest, tasks: withoutSchemas(manifest.tasks) }, schemas };
}

export function withSchemas(tasks: readonly ManifestTask[], names: unknown): ManifestTask[] {
  const listed = new Set<unknown>(Array.isArray(names) ? names : []);
  return tasks.map((task) => (listed.has(task.name) ? { ...task, hasSchema: true } : task));
}
