type Settle = (outcome: unknown) => void;

function ignore(): void {}

/**
 * The promise of a call. It reports when it is awaited, because a race that begins after a foreign await can have
 * another winner in a replay. `await` and `Promise.race` call the `then` of a subclass.
 */
export class CallPromise extends Promise<unknown> {
  onAwait: (() => void) | undefined;

  /** The call may be rejected before the function awaits it. That does not count as an unhandled rejection. */
  static of(begin: (resolve: Settle, reject: Settle) => void): CallPromise {
    let resolve: Settle = ignore;
    let reject: Settle = ignore;
    const promise = new CallPromise((onValue, onError) => {
      resolve = onValue;
      reject = onError;
    });
    const rejectHandled = (error: unknown) => {
      void Promise.prototype.then.call(promise, undefined, ignore);
      reject(error);
    };
    try {
      begin(resolve, rejectHandled);
    } catch (error) {
      rejectHandled(error);
    }
    return promise;
  }

  static override get [Symbol.species]() {
    return Promise;
  }

  // oxlint-disable-next-line unicorn/no-thenable -- It is a promise.
  override then<Value = unknown, Caught = never>(
    onValue?: ((value: unknown) => Value | PromiseLike<Value>) | null,
    onError?: ((error: unknown) => Caught | PromiseLike<Caught>) | null,
  ): Promise<Value | Caught> {
    this.onAwait?.();
    return super.then(onValue, onError);
  }
}
