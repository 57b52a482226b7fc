// Bounds a Map or a Set by the order in which its keys were added.

/** Deletes the oldest keys beyond `sizeMax`. To keep the recently used ones, delete a key before adding it again. */
export function dropOldest<Key>(entries: Map<Key, unknown> | Set<Key>, sizeMax: number): void {
  if (entries.size <= sizeMax) return;
  for (const key of entries.keys()) {
    entries.delete(key);
    if (entries.size <= sizeMax) return;
  }
}
