namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// A file that may be replaced while a program runs. It is read at every use, and parsed if it has changed. While it is missing,
/// half written or invalid, its last good content stays in use. A pipe is read only once.
/// </summary>
internal sealed class ReloadingFile<T>
    where T : class
{
    private readonly Lock _lock = new();
    private readonly Func<byte[], T?, T> _parse;
    private readonly string _path;
    private readonly bool _isPipe;
    private byte[] _content;
    private T _value;

    /// <param name="parse">
    /// Parses the file's content. It also gets the value that is in use, or null the first time, and throws an
    /// <see cref="IOException"/> to refuse the content.
    /// </param>
    /// <exception cref="IOException">The file is unreadable or invalid now.</exception>
    public ReloadingFile(string path, Func<byte[], T?, T> parse)
    {
        _content = PemFile.Read(path, out _isPipe);
        try
        {
            _value = parse(_content, null);
        }
        catch (IOException) when (!_isPipe)
        {
            // The read may have overlapped with a write of the file. There is no earlier content to fall back on, so read it once
            // more.
            _value = parse(_content = PemFile.Read(path), null);
        }

        (_path, _parse) = (Path.GetFullPath(path), parse);
    }

    /// <summary>Why the last read returned older content; null if it did not.</summary>
    public IOException? Error { get; private set; }

    public T Read()
    {
        lock (_lock)
        {
            try
            {
                if (!_isPipe && PemFile.Read(_path) is var content && !content.AsSpan().SequenceEqual(_content))
                {
                    (_value, _content) = (_parse(content, _value), content);
                }

                Error = null;
            }
            catch (IOException error)
            {
                Error = error;
            }

            return _value;
        }
    }
}
