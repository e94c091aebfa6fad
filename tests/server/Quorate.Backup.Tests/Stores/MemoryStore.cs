using System.Collections.Concurrent;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Tests.Stores;

/// <summary>Keeps backup files in memory. Tests may change the files, and make operations fail or block.</summary>
internal sealed class MemoryStore : IBackupStore
{
    private int _claims;

    public ConcurrentDictionary<string, byte[]> Files { get; } = new(StringComparer.Ordinal);

    /// <summary>
    /// Called before each operation ("list", "open", "create", "complete" or "delete") with its file name or prefix.
    /// </summary>
    public Action<string, string>? Before { get; set; }

    public string Location => "memory";

    public IReadOnlyList<StoredFile> List(string prefix)
    {
        Before?.Invoke("list", prefix);
        return [.. Files.ToArray().Where(file => file.Key.StartsWith(prefix, StringComparison.Ordinal))
            .OrderBy(file => file.Key, StringComparer.Ordinal).Select(file => new StoredFile(file.Key, file.Value.Length))];
    }

    public IReadOnlyList<string> ListTop() => [.. List("").Select(file => file.Name.Split('/')[0]).Distinct()];

    public Stream Open(string name)
    {
        Before?.Invoke("open", name);
        return Files.TryGetValue(name, out byte[]? content)
            ? new Reader(content)
            : throw new FileNotFoundException($"memory/{name}: no such file");
    }

    public IDisposable Claim() => Interlocked.Exchange(ref _claims, 1) == 0
        ? new Release(this)
        : throw new BackupException("another `etcdutl backup run` writes to memory");

    public AtomicFileWriter Create(string name)
    {
        Before?.Invoke("create", name);
        return new Writer(this, name);
    }

    public void Delete(string name)
    {
        Before?.Invoke("delete", name);
        Files.TryRemove(name, out _);
    }

    public void Dispose()
    {
    }

    private sealed class Release(MemoryStore store) : IDisposable
    {
        public void Dispose() => store._claims = 0;
    }

    /// <summary>
    /// A stream that cannot seek and has no length, like the streams that real IBackupStore implementations return.
    /// </summary>
    private sealed class Reader(byte[] content) : ReadOnlyStream
    {
        private readonly MemoryStream _content = new(content);

        protected override int ReadSome(Span<byte> buffer) => _content.Read(buffer);
    }

    private sealed class Writer(MemoryStore store, string name) : AtomicFileWriter
    {
        private readonly MemoryStream _content = new();

        public override void Write(ReadOnlySpan<byte> buffer) => _content.Write(buffer);

        public override void Complete()
        {
            store.Before?.Invoke("complete", name);
            if (!store.Files.TryAdd(name, _content.ToArray()))
            {
                throw NameIsTaken($"memory/{name}");
            }
        }
    }
}
