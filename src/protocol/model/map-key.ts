// The concurrency key with which `skein map -j` limits its tasks. Only that map has it, or one task's maps of the same command.

export function mapKey(digest: string): string {
  return `map-${digest}`;
}

export function isMapKey(key: string): boolean {
  return /^map-[0-9a-f]{32}$/.test(key);
}
