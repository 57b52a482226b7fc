// Tracks the local address of each replica of this worker, from when it is ready until it has exited.

export class ReplicaAddresses {
  /** `ReplicaEndpoint.local` by `replicaId`. */
  readonly all = new Map<string, string>();
  /** Called before the replica is reported to the leader. `local` is undefined when the replica has exited. */
  onChange: (id: string, local: string | undefined) => void = () => {};

  set(id: string, local: string): void {
    if (this.all.get(id) === local) return;
    this.all.set(id, local);
    this.onChange(id, local);
  }

  delete(id: string): void {
    if (this.all.delete(id)) this.onChange(id, undefined);
  }
}
