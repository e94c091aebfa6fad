namespace Quorate.Http.Tls;

/// <summary>Whom a listener serves.</summary>
internal enum TlsPort
{
    Client,

    /// <summary>
    /// Repeated warnings are limited, a refused caller gets a note that says so, no connection ends with its certificate, and
    /// those of members that hold the cluster secret are never aborted.
    /// </summary>
    Peer,
}
