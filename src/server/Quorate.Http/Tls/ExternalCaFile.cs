using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// The file of --external-ca-file, which is read at every use. Once it has been blank or missing for ten seconds, it names no CA.
/// While it is unreadable or garbled, the CAs in use stay. It is thread-safe.
/// </summary>
internal sealed class ExternalCaFile
{
    /// <summary>A file that is being replaced is blank or missing too, but not for this long.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly X509Certificate2Collection _none = [];
    private readonly ReloadingFile<Content> _file;
    private readonly TimeProvider _time;
    private X509Certificate2Collection _inUse;
    private long? _vacantSince;

    /// <exception cref="IOException">The file is missing, unreadable or garbled.</exception>
    public ExternalCaFile(string path, TimeProvider time)
    {
        _time = time;
        _file = new ReloadingFile<Content>(path, (content, _) => Parse(path, content));
        Content first = _file.Read();
        _inUse = first.Cas;
        UnreadPart = first.UnreadPart;
    }

    /// <summary>Why the last read kept the earlier CAs of an unreadable or garbled file; null if it did not.</summary>
    public IOException? Error { get; private set; }

    /// <summary>Whether the file has been missing for so long that it names no CA.</summary>
    public bool IsDeleted { get; private set; }

    /// <inheritdoc cref="CaBundle.DescribeOtherFormat"/>
    public string? UnreadPart { get; private set; }

    /// <summary>Returns the CAs. The result is the same object until they change.</summary>
    public X509Certificate2Collection Read()
    {
        lock (_lock)
        {
            Content content = _file.Read();
            bool isMissing = _file.Error?.InnerException is FileNotFoundException or DirectoryNotFoundException;
            bool isSound = _file.Error is null;
            if (isMissing || (isSound && content.Cas.Count == 0))
            {
                _vacantSince ??= _time.GetTimestamp();
            }
            else
            {
                _vacantSince = null;
            }

            bool isWithdrawn = _vacantSince is { } since && _time.GetElapsedTime(since) >= s_patience;
            if (isWithdrawn)
            {
                _inUse = _none;
            }
            else if (isSound && content.Cas.Count > 0)
            {
                _inUse = content.Cas;
            }

            Error = isMissing ? null : _file.Error;
            IsDeleted = isMissing && isWithdrawn;
            UnreadPart = isSound ? content.UnreadPart : null;
            return _inUse;
        }
    }

    private static Content Parse(string path, byte[] content)
    {
        string? unread = CaBundle.DescribeOtherFormat(path, content);
        try
        {
            if (CaBundle.IsBlank(content))
            {
                PemFile.CheckComplete(path, content);
                return new Content([], unread);
            }

            return new Content(PemFile.AllAuthorities(path, content), unread);
        }
        catch (PemException error) when (unread is not null)
        {
            throw new PemException(unread, error);
        }
    }

    private sealed record Content(X509Certificate2Collection Cas, string? UnreadPart);
}
