import sqlalchemy as sa
from alembic import op

revision = "r7"
down_revision = "r6"


def upgrade():
    op.drop_column("author", "fax")


def downgrade():
    op.add_column("author", sa.Column("fax", sa.String(20)))
