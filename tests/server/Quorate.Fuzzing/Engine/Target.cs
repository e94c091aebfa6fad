namespace Quorate.Fuzzing.Engine;

/// <summary>A parser of bytes from outside.</summary>
internal abstract class Target
{
    public abstract string Name { get; }

    /// <summary>Inputs of the real kind, to begin with.</summary>
    public abstract IEnumerable<byte[]> Samples();

    /// <summary>Pieces that such inputs are made of.</summary>
    public virtual IReadOnlyList<byte[]> Words => [];

    /// <summary>
    /// Reads an input. Errors that the parser may give are caught here; whatever else is thrown is a finding. The outcome tells
    /// apart what happened, so that inputs with new outcomes are gone on from.
    /// </summary>
    public abstract string Run(byte[] input);

    /// <summary>Makes checksums and lengths right again, so that more than those is tried.</summary>
    public virtual void Mend(byte[] input)
    {
    }

    /// <summary>A finding: something that must hold does not.</summary>
    protected static void Expect(bool holds, string what)
    {
        if (!holds)
        {
            throw new InvalidOperationException(what);
        }
    }
}
