export function levelProblemsIn(name: string, text: string): { line: number; problem: string }[];
