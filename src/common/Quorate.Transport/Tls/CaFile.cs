namespace Quorate.Transport.Tls;

/// <summary>A file of trusted CAs that may be replaced while a client runs.</summary>
internal sealed class CaFile
{
    private readonly Lock _lock = new();
    private readonly string _path;
    private readonly bool _isPipe;
    private byte[] _content;
    private TrustAnchors _anchors;

    /// <exception cref="IOException">The file is unreadable or contains no certificate.</exception>
    public CaFile(string path)
    {
        _content = PemFile.Read(path, out _isPipe);
        _anchors = new TrustAnchors(PemFile.Certificates(path, _content));
        _path = Path.GetFullPath(path);
    }

    /// <summary>Returns the CAs that are in the file now. If it is unreadable or has none, returns the previous ones.</summary>
    public TrustAnchors Read()
    {
        lock (_lock)
        {
            try
            {
                if (!_isPipe && PemFile.Read(_path) is var content && !content.AsSpan().SequenceEqual(_content))
                {
                    _anchors = new TrustAnchors(PemFile.Certificates(_path, content));
                    _content = content;
                }
            }
            catch (IOException)
            {
                // The file is being rewritten, or was a temporary one. Go's client reads it only once and survives both.
            }

            return _anchors;
        }
    }
}
