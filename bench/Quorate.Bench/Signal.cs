namespace Quorate.Bench;

/// <summary>Signals that end or suspend a member, with their numbers on Linux.</summary>
public enum Signal
{
    None = 0,
    Kill = 9,
    Terminate = 15,
    Stop = 19,
}
