using Quorate.Diagnostics.Logging;

namespace Quorate.Server.Recording;

/// <summary>
/// Standard output or standard error as the target of --audit-log. On Unix, .NET's console streams will not do: they hide a
/// broken pipe, and share a lock, so that a stalled audit log would silence the server's log.
/// </summary>
internal sealed class AuditStdioOutput(bool isError) : IAuditOutput
{
    private readonly AppendedFile _file = new(descriptor: isError ? 2 : 1);

    public void Write(ReadOnlySpan<byte> lines)
    {
        using Lock.Scope whole = (isError ? StandardStreamLocks.Error : StandardStreamLocks.Output).EnterScope();
        if (OperatingSystem.IsWindows())
        {
            using Stream console = isError ? Console.OpenStandardError() : Console.OpenStandardOutput();
            console.Write(lines);
            return;
        }

        _file.Write(lines);
    }

    public void Dispose() => _file.Dispose();
}
