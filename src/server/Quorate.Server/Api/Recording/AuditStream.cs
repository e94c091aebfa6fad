using Quorate.Diagnostics.Logging;

namespace Quorate.Server.Api.Recording;

/// <summary>
/// Standard output or standard error as the target of --audit-log. On Unix, .NET's console streams will not do: they hide a
/// broken pipe, and share a lock, so that a stalled audit log would silence the server's log.
/// </summary>
internal sealed class AuditStream(bool isError) : IAuditOutput
{
    /// <summary>A pipe does not mix a write of up to this many bytes with those of the server's log.</summary>
    private const int AtomicSize = 4096;

    private readonly AppendedFile _file = new(descriptor: isError ? 2 : 1);

    public void Write(ReadOnlySpan<byte> lines)
    {
        if (OperatingSystem.IsWindows())
        {
            using Stream console = isError ? Console.OpenStandardError() : Console.OpenStandardOutput();
            console.Write(lines);
            return;
        }

        while (!lines.IsEmpty)
        {
            int end = Math.Max(lines[..Math.Min(lines.Length, AtomicSize)].LastIndexOf((byte)'\n'), lines.IndexOf((byte)'\n'));
            _file.Write(lines[..(end + 1)]);
            lines = lines[(end + 1)..];
        }
    }

    public void Dispose() => _file.Dispose();
}
