using Quorate.Diagnostics.Text;

namespace Quorate.Server.Peers;

/// <summary>
/// Shows how far the copy of a database has come: in two metrics, and from the tenth second on in the log and the member's
/// status. One thread at a time reports; any thread may read <see cref="Text"/>.
/// </summary>
internal sealed class TransferProgress(PeerTransport transport, ulong peer, bool isSending) : IDisposable
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);

    private long _logged = transport.Time.GetTimestamp();
    private volatile string? _text;

    /// <summary>
    /// The progress as of the last log line, as a sentence for the member's status. It is null before the first line, when the
    /// last one is 30 seconds old, and after disposal.
    /// </summary>
    public string? Text => transport.Time.GetElapsedTime(Volatile.Read(ref _logged)) < 3 * s_interval ? _text : null;

    public void Report(long done, long total)
    {
        // Pages that change during the copy are sent twice, so the bytes sent can exceed the size of the database.
        done = Math.Min(done, total);
        transport.Metrics.SetTransfer(isSending, peer, done, total);
        if (transport.Time.GetElapsedTime(_logged) >= s_interval)
        {
            Volatile.Write(ref _logged, transport.Time.GetTimestamp());
            long percent = (long)(100.0 * done / Math.Max(total, 1));
            string verb = isSending ? "sending" : "receiving";
            _text = $"{verb} the database {(isSending ? "to" : "from")} member {peer:x}: {percent}% of {ByteSize.Format(total)}";
            transport.Log.Info($"{verb} the database ahead of a snapshot", ("remote-peer-id", peer.ToString("x")),
                ("percent", percent), ("bytes", done), ("total-bytes", total));
        }
    }

    public void Dispose()
    {
        _text = null;
        transport.Metrics.SetTransfer(isSending, peer, 0, 0);
    }
}
