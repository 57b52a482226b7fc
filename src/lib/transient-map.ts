// A long-lived map of short-lived entries, such as the attempts that are running.
//
// V8 replaces a map's table every few deletions. Once the map is in the old generation, its discarded tables keep their
// entries until a full collection. Each entry is then promoted, and the young generation grows to make room for them.
// This map starts again with a young table whenever it is empty.

export type ReadonlyTransientMap<Key, Value> = Omit<TransientMap<Key, Value>, "set" | "delete">;

/** Unlike with a `Map`, a loop that empties it does not visit the entries that are added afterward. */
export class TransientMap<Key, Value> {
  #map = new Map<Key, Value>();

  get size(): number {
    return this.#map.size;
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  set(key: Key, value: Value): void {
    this.#map.set(key, value);
  }

  delete(key: Key): boolean {
    if (!this.#map.delete(key)) return false;
    if (this.#map.size === 0) this.#map = new Map();
    return true;
  }

  keys(): MapIterator<Key> {
    return this.#map.keys();
  }

  values(): MapIterator<Value> {
    return this.#map.values();
  }

  [Symbol.iterator](): MapIterator<[Key, Value]> {
    return this.#map.entries();
  }
}
