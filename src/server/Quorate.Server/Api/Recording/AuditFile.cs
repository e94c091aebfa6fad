using Quorate.Diagnostics.Logging;

namespace Quorate.Server.Api.Recording;

/// <summary>
/// The target of --audit-log. An ordinary file is rotated, and is opened anew for each write, so that other programs can rename
/// or delete it. A pipe, a device or a symbolic link stays open, and is never renamed.
/// </summary>
internal sealed class AuditFile(string path, LogRotation rotation, TimeProvider time) : IAuditOutput
{
    private const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead;

    private readonly Stream? _standardOutput = path is "stdout" or "/dev/stdout" ? Console.OpenStandardOutput() : null;
    private AppendedFile? _special;
    private bool _isOrdinary;

    public void Write(ReadOnlySpan<byte> lines)
    {
        if (_standardOutput is not null)
        {
            _standardOutput.Write(lines);
            return;
        }

        if (!_isOrdinary)
        {
            _special ??= new AppendedFile(path, Mode);
            _special.WriteWhole(lines);
            _isOrdinary = _special.Length > 0 && new FileInfo(path).LinkTarget is null;
            if (_isOrdinary)
            {
                _special.Dispose();
            }

            return;
        }

        using var file = new RotatingFileOutput(path, rotation, time, Mode);
        file.Append(lines);
    }

    public void Dispose()
    {
        _special?.Dispose();
        _standardOutput?.Dispose();
    }
}
