// What a user knows about the jobs without asking Skein. The handlers report here, and the oracle reads it.

export class Outside {
  /** The ids of the jobs that were enqueued and have not ended. */
  readonly unfinished = new Set<string>();
  readonly started = new Set<string>();
  /** By id: the jobs that are working or calling the provider, and when each began or last advanced. */
  readonly busy = new Map<string, number>();
  /** By id: when each job that ignores its abort was aborted. It stays busy until the provider is repaired. */
  readonly abortedAt = new Map<string, number>();
  /** When a job in the line under test last advanced. */
  advancedAt = 0;
  /** The same without the children of suspended parents, which have released their keys and their places. */
  holderAdvancedAt = 0;
  readonly withSuspendedParent = new Set<string>();
  isProviderRepaired = false;
  readonly #repaired = Promise.withResolvers<void>();

  get providerRepaired(): Promise<void> {
    return this.#repaired.promise;
  }

  /** Whether a job has yet to start. */
  get hasBacklog(): boolean {
    return [...this.unfinished].some((id) => !this.started.has(id));
  }

  repairProvider(): void {
    this.isProviderRepaired = true;
    this.#repaired.resolve();
  }

  async whileBusy(id: string, work: () => Promise<void>): Promise<void> {
    this.busy.set(id, Date.now());
    await work().finally(() => this.busy.delete(id));
  }

  advanced({ id, isUnrelated }: { readonly id: string; readonly isUnrelated?: boolean }): void {
    if (this.busy.has(id)) this.busy.set(id, Date.now());
    if (!isUnrelated) this.advancedAt = Date.now();
    if (!isUnrelated && !this.withSuspendedParent.has(id)) this.holderAdvancedAt = Date.now();
  }
}
