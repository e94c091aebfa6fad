namespace Quorate.Etcdctl.Output;

/// <summary>
/// A text file that is written under a temporary name, and replaces any file at its path only on <c>Commit</c>. It keeps the
/// permissions of that file, or else is private to its owner. Devices, pipes and empty files are written directly.
/// </summary>
internal sealed class OutputFile : IDisposable
{
    private readonly PartialFile? _partial;
    private readonly FileStream _file;

    public OutputFile(string path)
    {
        // A device, a pipe or /dev/stdout is written directly, because renaming a file over it would destroy it. An empty file is
        // also written directly, because it has no content to protect.
        FileStream? old = File.Exists(path) ? new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite) : null;
        if (old is not null && (!old.CanSeek || old.Length == 0 || path == "/dev/stdout"))
        {
            _ = old.CanSeek ? old.Seek(0, SeekOrigin.End) : 0;
            _file = old;
        }
        else
        {
            ReplacesContent = old is not null;
            old?.Dispose();
            path = old is null ? path : File.ResolveLinkTarget(Path.GetFullPath(path), returnFinalTarget: true)?.FullName ?? path;
            _partial = new PartialFile(path);
            _file = _partial.Stream;
            if (!OperatingSystem.IsWindows() && old is not null)
            {
                File.SetUnixFileMode(_file.SafeFileHandle, File.GetUnixFileMode(path));
            }
        }

        Writer = new StreamWriter(_file, bufferSize: 1 << 16);
    }

    public TextWriter Writer { get; }

    /// <summary>Whether <see cref="Commit"/> would replace a file that is not empty.</summary>
    public bool ReplacesContent { get; }

    public void Commit()
    {
        Writer.Flush();
        _partial?.Commit();
    }

    public void Dispose() => ((IDisposable?)_partial ?? _file).Dispose();
}
