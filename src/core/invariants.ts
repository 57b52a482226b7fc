// Assertions. They stay on in production: a failed one stops this master, and failover does the rest.

class InvariantBroken extends Error {
  override readonly name = "InvariantBroken";
}

export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantBroken(message);
}

/** For checks of every task, where building the message for `assert` would cost more than the work. */
export function broken(message: string): never {
  throw new InvariantBroken(message);
}

export function present<T>(value: T | undefined | null, what: string): T {
  if (value === undefined || value === null) throw new InvariantBroken(`${what} is missing`);
  return value;
}

/** The job that an entry names. This builds no message unless it fails, because every entry calls it. */
export function jobNumbered<Job>(
  state: { readonly jobs: { get(number: number): Job | undefined } },
  job: number,
): Job {
  return state.jobs.get(job) ?? broken(`job ${job} is missing`);
}

export function unreachable(value: never): never {
  throw new InvariantBroken(`unexpected ${JSON.stringify(value)}`);
}
