import sqlalchemy as sa
from alembic import op

revision = "r6"
down_revision = "r5"


def upgrade():
    op.add_column("author", sa.Column("handle", sa.String))
    op.execute("UPDATE author SET handle = lower(name)")
    op.alter_column("author", "handle", nullable=False)


def downgrade():
    op.drop_column("author", "handle")
