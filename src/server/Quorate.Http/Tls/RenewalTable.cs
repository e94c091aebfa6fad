using System.Net;
using Quorate.Http.Callers;

namespace Quorate.Http.Tls;

/// <summary>
/// Records until when the holders of short-lived certificates have renewed them. A holder has a row only while it has a
/// connection with such a certificate, so the limit on connections bounds the table. It is thread-safe.
/// </summary>
internal sealed class RenewalTable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<Holder, (int Connections, DateTime End)> _rows = [];

    /// <summary>Records a connection with a short-lived certificate, until the result is disposed.</summary>
    /// <param name="end">The expiry of the certificate in UTC.</param>
    public IDisposable Open(Holder holder, DateTime end)
    {
        lock (_lock)
        {
            (int connections, DateTime latest) = _rows.GetValueOrDefault(holder);
            _rows[holder] = (connections + 1, latest > end ? latest : end);
        }

        return new Use(this, holder);
    }

    /// <summary>Returns the latest expiry that a holder has shown while it was connected; the default if it is not.</summary>
    public DateTime EndOf(Holder holder)
    {
        lock (_lock)
        {
            return _rows.GetValueOrDefault(holder).End;
        }
    }

    /// <summary>Records a certificate that is not short-lived, because it renews the holder's earlier ones too.</summary>
    public void Extend(Holder holder, DateTime end) => Open(holder, end).Dispose();

    private void Close(Holder holder)
    {
        lock (_lock)
        {
            (int connections, DateTime latest) = _rows[holder];
            if (connections == 1)
            {
                _rows.Remove(holder);
            }
            else
            {
                _rows[holder] = (connections - 1, latest);
            }
        }
    }

    /// <param name="Issuer">The subject of the CA.</param>
    /// <param name="Standing">It keeps an external CA from renewing the callers of a trusted one with the same subject.</param>
    public sealed record Holder(string Owner, string Issuer, CallerStanding Standing, IPAddress? Address);

    private sealed class Use(RenewalTable table, Holder holder) : IDisposable
    {
        public void Dispose() => table.Close(holder);
    }
}
