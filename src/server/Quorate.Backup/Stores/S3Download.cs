using Amazon.S3.Model;

namespace Quorate.Backup.Stores;

/// <summary>Reads an object. After a broken or silent connection, it continues at the byte where it was.</summary>
internal sealed class S3Download(BucketClient bucket, string name, GetObjectResponse first) : ReadOnlyStream
{
    private readonly byte[] _buffer = new byte[1 << 16];
    private readonly long _length = first.ContentLength;
    private readonly string _version = first.ETag;
    private GetObjectResponse? _response = first;
    private Memory<byte> _unread;
    private long _received;

    protected override int ReadSome(Span<byte> buffer)
    {
        // An HTTP proxy may have left out Content-Length. Then _length is -1 and never equals _received, so reading continues
        // until the body ends.
        if (_unread.IsEmpty && _received != _length)
        {
            _unread = _buffer.AsMemory(0, bucket.Send("read", name, ReceiveAsync));
            _received += _unread.Length;
        }

        int count = Math.Min(buffer.Length, _unread.Length);
        _unread.Span[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        Disconnect();
        base.Dispose(disposing);
    }

    private async Task<int> ReceiveAsync(CancellationToken cancellation)
    {
        try
        {
            if (_response is null)
            {
                _response = await bucket.GetAsync(name, _received, cancellation).ConfigureAwait(false)
                    ?? throw new FileNotFoundException($"{bucket.PathOf(name)} was deleted while it was read");

                // Some services send a range with the status 200, so only the Content-Range header tells where the body begins.
                // Without that header, the body begins at byte 0.
                string range = _response.ContentRange ?? "bytes 0-";
                if (_response.ETag != _version || !range.StartsWith($"bytes {_received}-", StringComparison.Ordinal))
                {
                    throw new InvalidDataException("the download was interrupted, and the service cannot resume it");
                }
            }

            int count = await _response.ResponseStream.ReadAsync(_buffer, cancellation).ConfigureAwait(false);
            return count > 0 || _length < 0 ? count : throw new IOException("the download ended early");
        }
        catch
        {
            Disconnect();
            throw;
        }
    }

    private void Disconnect()
    {
        _response?.Dispose();
        _response = null;
    }
}
