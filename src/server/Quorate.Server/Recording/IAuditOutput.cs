namespace Quorate.Server.Recording;

/// <summary>The destination of the audit log, such as a file or standard output. Its methods may block indefinitely.</summary>
internal interface IAuditOutput : IDisposable
{
    /// <summary>Writes all lines or, where that can be arranged, none.</summary>
    /// <exception cref="IOException">The lines were not written.</exception>
    /// <exception cref="UnauthorizedAccessException">The file may not be written.</exception>
    void Write(ReadOnlySpan<byte> lines);
}
