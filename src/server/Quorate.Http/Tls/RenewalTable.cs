using System.Net;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// Records with which certificates the holders of short-lived ones have renewed them: the latest of each CA, because any CA may
/// be withdrawn. A holder has a row only while it has a connection with a short-lived certificate, so the limit on connections
/// bounds the table. It is thread-safe.
/// </summary>
internal sealed class RenewalTable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<Holder, Row> _rows = [];

    /// <summary>Records a connection with a short-lived certificate, until the result is disposed.</summary>
    public IDisposable Open(AdmittedCertificate certificate)
    {
        Holder holder = certificate.Holder;
        lock (_lock)
        {
            if (!_rows.TryGetValue(holder, out Row? row))
            {
                _rows[holder] = row = new Row();
            }

            row.Connections++;
            row.Add(certificate);
        }

        return new Use(this, holder);
    }

    /// <summary>Records a certificate that is not short-lived, because it renews the holder's earlier ones too.</summary>
    public void Extend(AdmittedCertificate certificate)
    {
        lock (_lock)
        {
            _rows.GetValueOrDefault(certificate.Holder)?.Add(certificate);
        }
    }

    /// <summary>Returns the latest expiry among a connected holder's certificates that count; the default for none.</summary>
    public DateTime EndOf(Holder holder, Func<AdmittedCertificate, bool> counts)
    {
        AdmittedCertificate[] shown;
        lock (_lock)
        {
            shown = [.. _rows.GetValueOrDefault(holder)?.Latest ?? []];
        }

        return shown.OrderByDescending(each => each.End).FirstOrDefault(counts)?.End ?? default;
    }

    private void Close(Holder holder)
    {
        lock (_lock)
        {
            if (--_rows[holder].Connections == 0)
            {
                _rows.Remove(holder);
            }
        }
    }

    /// <param name="Owner">It distinguishes the holders of certificates that name no user.</param>
    public sealed record Holder(string Owner, CertifiedName Name, IPAddress? Address);

    private sealed class Row
    {
        public int Connections { get; set; }

        public List<AdmittedCertificate> Latest { get; } = [];

        public void Add(AdmittedCertificate certificate)
        {
            bool IsOfSameCa(AdmittedCertificate other) => other.Standing.CaKey == certificate.Standing.CaKey;

            if (!Latest.Exists(each => IsOfSameCa(each) && each.End >= certificate.End))
            {
                Latest.RemoveAll(each => IsOfSameCa(each) || each.End < DateTime.UtcNow);
                Latest.Add(certificate);
            }
        }
    }

    private sealed class Use(RenewalTable table, Holder holder) : IDisposable
    {
        public void Dispose() => table.Close(holder);
    }
}
