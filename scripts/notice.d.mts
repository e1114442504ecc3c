export function noticeOf(modules: readonly string[]): string;
