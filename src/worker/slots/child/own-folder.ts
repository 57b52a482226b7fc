// A slot is started in its own folder. User code may change directory later, so the path is read at once.

export const slotFolder = process.cwd();
