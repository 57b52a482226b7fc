// Decides which jobs cannot have `retry.memoryMax`. Submitters, workers and the core all use this check.

interface Raisable {
  readonly retry?: { readonly memoryMax?: number | undefined } | undefined;
  readonly needs?: { readonly amounts?: Readonly<Record<string, number>> | undefined } | undefined;
  readonly gang?: boolean | undefined;
  readonly perSlot?: number | undefined;
}

export function memoryMaxFault({ retry, needs, gang, perSlot = 1 }: Raisable) {
  const most = retry?.memoryMax;
  if (most === undefined) return undefined;
  const memory = needs?.amounts?.["memory"] ?? 0;
  const fault = (why: string, hint = "Remove one of the two options.") => ({
    message: `retry.memoryMax (--memory-max) ${why}.`,
    hint,
  });
  if (gang) return fault("cannot be used with a gang, because its members fail together");
  if (perSlot > 1)
    return fault("cannot be used with perSlot, because those tasks share their memory");
  if (memory === 0)
    return fault("requires an initial memory size", "Set needs.memory, as in --needs memory=1GiB.");
  if (most >= memory) return undefined;
  const why = `is ${most / 1_000} MiB, which is below the ${memory / 1_000} MiB of needs.memory`;
  return fault(why, "Raise it, or lower needs.memory.");
}
