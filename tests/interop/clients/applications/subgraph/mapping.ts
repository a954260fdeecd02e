export function handleBlock(): void {}
