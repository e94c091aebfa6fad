namespace Quorate.Server.Recording;

/// <summary>Where the audit log goes. Its methods may block for any time.</summary>
internal interface IAuditOutput : IDisposable
{
    /// <summary>Writes all lines or, where that can be arranged, none.</summary>
    /// <exception cref="IOException">The lines were not written.</exception>
    /// <exception cref="UnauthorizedAccessException">The file may not be written.</exception>
    void Write(ReadOnlySpan<byte> lines);
}
