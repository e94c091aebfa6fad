using Quorate.Storage.Files;

namespace Quorate.Etcdctl.Output;

/// <summary>
/// A text file that is written under a temporary name, and replaces any file at its path only on <c>Commit</c>. It keeps the
/// permissions of that file, or else is private to its owner. Devices, pipes and empty files are written directly.
/// </summary>
internal sealed class OutputFile : IDisposable
{
    private readonly string _path;
    private readonly string? _partial;
    private readonly FileStream _file;

    public OutputFile(string path)
    {
        // A device, a pipe or /dev/stdout is written directly, because renaming a file over it would destroy it. An empty file is
        // also written directly, because it has no content to protect.
        FileStream? old = File.Exists(path) ? new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite) : null;
        if (old is not null && (!old.CanSeek || old.Length == 0 || path == "/dev/stdout"))
        {
            _ = old.CanSeek ? old.Seek(0, SeekOrigin.End) : 0;
            (_path, _file) = (path, old);
        }
        else
        {
            old?.Dispose();
            _path = old is null ? path
                : File.ResolveLinkTarget(Path.GetFullPath(path), returnFinalTarget: true)?.FullName ?? path;
            _partial = $"{_path}.{Random.Shared.Next():x}.part";
            var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
            if (!OperatingSystem.IsWindows())
            {
                options.UnixCreateMode = old is null ? UnixFileMode.UserRead | UnixFileMode.UserWrite
                    : File.GetUnixFileMode(_path);
            }

            _file = new FileStream(_partial, options);
            if (!OperatingSystem.IsWindows() && old is not null)
            {
                // The umask may have removed permissions when the file was created, so the mode of the old file is set again.
                File.SetUnixFileMode(_file.SafeFileHandle, File.GetUnixFileMode(_path));
            }
        }

        Writer = new StreamWriter(_file, bufferSize: 1 << 16);
    }

    public TextWriter Writer { get; }

    public void Commit()
    {
        Writer.Flush();
        if (_partial is not null)
        {
            FileSync.Run(_file);
            _file.Dispose();
            File.Move(_partial, _path, overwrite: true);
        }
    }

    public void Dispose()
    {
        try
        {
            _file.Dispose();
        }
        finally
        {
            if (_partial is not null)
            {
                File.Delete(_partial);
            }
        }
    }
}
