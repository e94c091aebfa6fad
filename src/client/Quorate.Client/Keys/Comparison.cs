namespace Quorate.Client;

/// <summary>How a condition compares the stored value with the given one.</summary>
public enum Comparison
{
    Equal,
    Greater,
    Less,
    NotEqual,
}
