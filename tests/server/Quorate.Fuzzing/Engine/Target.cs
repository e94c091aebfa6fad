namespace Quorate.Fuzzing.Engine;

/// <summary>A fuzz target: wraps one parser of untrusted data.</summary>
internal abstract class Target
{
    public abstract string Name { get; }

    /// <summary>Valid inputs from which the mutations start.</summary>
    public abstract IEnumerable<byte[]> Samples();

    /// <summary>The fuzzing dictionary: tokens of the input format that the mutator may insert.</summary>
    public virtual IReadOnlyList<byte[]> Words => [];

    /// <summary>
    /// Parses an input and catches the exceptions that the parser is allowed to throw. Any other exception is reported as a bug.
    /// Returns a short description of the outcome; the fuzzer keeps mutating inputs that produce a new outcome.
    /// </summary>
    public abstract string Run(byte[] input);

    /// <summary>
    /// Repairs the checksums and lengths of a mutated input, so that it gets past the first checks of the parser.
    /// </summary>
    public virtual void Repair(byte[] input)
    {
    }

    /// <summary>Reports a finding if an invariant is violated.</summary>
    protected static void Expect(bool holds, string what)
    {
        if (!holds)
        {
            throw new InvalidOperationException(what);
        }
    }
}
