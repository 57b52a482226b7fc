// Explains cluster checkpoints that the bucket no longer has. A database backup lists the checkpoints of its day,
// and the cluster deletes those from the bucket once newer ones have replaced them and the grace has passed.

import { iso } from "../../../lib/clock.ts";
import type { ObjectStore } from "../../../lib/objects/object-store.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Checkpoint } from "./manifest.ts";

/** Returns if any checkpoint is still stored, however damaged. @throws SkeinError `older_copy` */
export async function checkNotExpired(
  all: readonly Checkpoint[],
  bucket: ObjectStore | undefined,
): Promise<void> {
  const [newest] = all;
  if (!bucket || newest?.bucket === undefined) return;
  for (const { snapshot, archive } of all) {
    if (snapshot.place !== "bucket") return;
    if ((await has(bucket, snapshot.key)) && (await has(bucket, archive.key))) return;
  }
  const message =
    `The database's newest cluster checkpoint is from ${iso(newest.wall)}, and its objects are no longer in ${bucket.address}. ` +
    "This happens when the database is restored from a backup that is older than --store-grace, or when something else deletes from the bucket.";
  throw new SkeinError("older_copy", message, {
    hint: `A leader that still has its disk will store a new checkpoint within minutes. Otherwise, restore a newer database backup or a \`skein backup\` file, or recover the bucket's objects of that time, such as ${newest.snapshot.key}. Set --store-grace to cover your oldest database backup.`,
  });
}

async function has(bucket: ObjectStore, key: string): Promise<boolean> {
  for await (const _ of bucket.list(key)) return true;
  return false;
}
