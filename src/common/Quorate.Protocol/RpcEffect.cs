namespace Quorate.Protocol;

/// <summary>What a method does. It decides which calls are audited, and which a read-only console allows.</summary>
internal enum RpcEffect
{
    Read,

    /// <summary>It reads the whole database, which is audited like administration.</summary>
    Copy,

    /// <summary>It changes keys or leases.</summary>
    Write,

    /// <summary>It reads or writes, depending on its request and its comparisons.</summary>
    Transaction,

    /// <summary>It extends a lease, which is too frequent to audit.</summary>
    Renewal,

    Login,

    Admin,
}
