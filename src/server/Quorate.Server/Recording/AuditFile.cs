using Quorate.Diagnostics.Logging;

namespace Quorate.Server.Recording;

/// <summary>
/// A path as the target of --audit-log. A file is opened anew for each write, so that other programs can rename or delete it. It
/// is rotated unless the path is a symbolic link. A pipe or a device stays open until it fails.
/// </summary>
internal sealed class AuditFile(string path, LogRotation rotation, TimeProvider time) : IAuditOutput
{
    private const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead;

    private AppendedFile? _open;

    public void Write(ReadOnlySpan<byte> lines)
    {
        if (_open is null && new FileInfo(path) is { Exists: true, Length: > 0, LinkTarget: null })
        {
            using var file = new RotatingFileOutput(path, rotation, time, Mode);
            file.Append(lines);
            return;
        }

        bool staysOpen = false;
        try
        {
            _open ??= new AppendedFile(path, Mode);
            _open.WriteWhole(lines);
            staysOpen = _open.Length == 0;
        }
        finally
        {
            if (!staysOpen)
            {
                Dispose();
            }
        }
    }

    public void Dispose()
    {
        _open?.Dispose();
        _open = null;
    }
}
