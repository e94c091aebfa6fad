namespace Quorate.Replication.Lifecycle;

/// <summary>What a member must do because of one other host. Of several rulings, the last in this list counts.</summary>
internal enum Ruling
{
    Run,

    /// <summary>Its cluster has removed it. It exits with 0, once nobody needs its vote.</summary>
    Retire,

    /// <summary>Another cluster competes with its own. It exits with 1, and decides anew at its next start.</summary>
    Refuse,

    /// <summary>Another cluster has replaced its own. It exits with 1, and stays down even while that host is silent.</summary>
    GiveWay,
}
