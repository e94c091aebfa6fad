namespace Quorate.Client;

/// <summary>The causes of alarms.</summary>
public enum AlarmKind
{
    /// <summary>
    /// No cause. An alarm whose cause this version of the library does not know has a value outside this enumeration instead.
    /// </summary>
    None,

    /// <summary>The database has reached its quota. Writes fail until there is space and the alarm is disarmed.</summary>
    NoSpace,

    /// <summary>The data of the member differs from the data of the others.</summary>
    Corrupt,
}
