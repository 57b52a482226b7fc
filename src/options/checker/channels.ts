// Node's diagnostics channels, which reach every copy of Skein in a process, and add no global to an application.

export interface Channel<Message> {
  readonly hasSubscribers: boolean;
  publish(message: Message): void;
  subscribe(handle: (message: Message) => void): void;
  unsubscribe(handle: (message: Message) => void): void;
}

interface Runtime {
  readonly process?: {
    getBuiltinModule?(
      name: string,
    ): { channel<Message>(name: string): Channel<Message> } | undefined;
  };
}

/** A runtime without Node's modules has no channels, and runs no attempts either. */
export const channels = (globalThis as unknown as Runtime).process?.getBuiltinModule?.(
  "diagnostics_channel",
);
