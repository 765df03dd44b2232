import { useRef } from 'preact/hooks';

export function download(name: string, content: BlobPart) {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

export const readBytes = async (file: File) => new Uint8Array(await file.arrayBuffer());

const occurrences = (text: string, part: string) => text.split(part).length - 1;

/** Reads UTF-8, or UTF-16 with a byte order mark, as the CLI does. It refuses malformed text, whose replacement could change a key. */
export async function readText(file: File) {
  const text = await new Promise<string>((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result as string);
    reader.onerror = () => reject(new Error(`Cannot read ${file.name}. Choose it again.`));
    reader.readAsText(file, 'utf-8');
  });
  const intended = occurrences(new TextDecoder('latin1').decode(await readBytes(file)), '\xEF\xBF\xBD');
  if (occurrences(text, '\uFFFD') > intended || text.includes('\0'))
    throw new Error('The file is neither UTF-8 nor UTF-16 with a byte order mark. Save it as UTF-8.');
  return text;
}

export function FileButton({ label, onChoose }: { label: string; onChoose: (file: File) => void }) {
  const input = useRef<HTMLInputElement>(null);
  return (
    <>
      <button type="button" onClick={() => input.current?.click()}>
        {label}
      </button>
      <input
        ref={input}
        type="file"
        hidden
        onChange={({ currentTarget }) => {
          const file = currentTarget.files?.[0];
          if (file) onChoose(file);
          currentTarget.value = ''; // allows choosing the same file again
        }}
      />
    </>
  );
}
