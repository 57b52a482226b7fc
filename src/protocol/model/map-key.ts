// The concurrency key with which `skein map -j` limits its tasks. The key is unique to that map, except that the maps of
// one task share it if they have the same command.

export function mapKey(digest: string): string {
  return `map-${digest}`;
}

export function isMapKey(key: string): boolean {
  return /^map-[0-9a-f]{32}$/.test(key);
}
